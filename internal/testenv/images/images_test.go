package images_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/images"
)

// TestMain lets a child process run an image, because testcontainers reads its settings only once.
func TestMain(m *testing.M) {
	image := os.Getenv("IMAGE_TO_RUN")
	if image == "" {
		os.Exit(m.Run())
	}
	ctx := context.Background()
	_, err := images.Run(ctx, image, images.OnLoopback(ctx, "5432/tcp"))
	fmt.Println(err)
}

func TestImagesComeFromTheMirrorWithItsLogin(t *testing.T) {
	t.Parallel()
	const (
		mirror = "TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX=mirror.example/hub"
		login  = `DOCKER_AUTH_CONFIG={"auths": {"mirror.example": {"username": "ci", "password": "p"}}}`
		alone  = "TESTCONTAINERS_RYUK_DISABLED=true"
	)
	for name, test := range map[string]struct {
		settings []string
		want     string
	}{
		"database":  {[]string{mirror, login, alone}, "created mirror.example/hub/postgres:17"},
		"no login":  {[]string{mirror, alone}, "access denied"},
		"no mirror": {[]string{login, alone}, "access denied"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			daemon := httptest.NewServer(imitateDaemon())
			defer daemon.Close()

			if got := runImage(t, daemon, test.settings); !strings.Contains(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestRunSaysThatNoDaemonAnswers(t *testing.T) {
	t.Parallel()
	// The library looks for another daemon unless this one answers its first question.
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/info") {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "{}")
	}))
	defer daemon.Close()

	got := runImage(t, daemon, []string{"DOCKER_API_VERSION=1.47"})
	if !strings.HasPrefix(got, "no Docker daemon answers") {
		t.Errorf("got %q, want an error about the daemon", got)
	}
}

// runImage returns the error of a process that runs an image with only these settings.
func runImage(t *testing.T, daemon *httptest.Server, settings []string) string {
	t.Helper()
	home := t.TempDir()
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append([]string{
		"IMAGE_TO_RUN=postgres:17", "HOME=" + home, "DOCKER_AUTH_CONFIG={}",
		"DOCKER_HOST=tcp://" + daemon.Listener.Addr().String(),
		"TESTCONTAINERS_DOCKER_SOCKET_OVERRIDE=" + home + "/none",
	}, settings...)
	out, err := child.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

var apiVersion = regexp.MustCompile(`^/v[\d.]+`)

// imitateDaemon returns a Docker daemon that can pull only from a mirror with a login. Instead of
// creating a container, it returns an error that names the image.
func imitateDaemon() http.HandlerFunc {
	var hasImage atomic.Bool
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.47")
		w.Header().Set("Content-Type", "application/json")
		refuse := func(status int, message string) {
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"message": %q}`, message)
		}

		switch path := apiVersion.ReplaceAllString(r.URL.Path, ""); path {
		case "/networks":
			fmt.Fprint(w, `[{"Name": "bridge"}]`)
		case "/containers/json":
			fmt.Fprint(w, `[]`)
		case "/images/create":
			login, _ := base64.URLEncoding.DecodeString(r.Header.Get("X-Registry-Auth"))
			isMirror := strings.HasPrefix(r.FormValue("fromImage"), "mirror.example/")
			if !isMirror || !strings.Contains(string(login), `"username":"ci"`) {
				refuse(http.StatusForbidden, "access denied")
				return
			}
			hasImage.Store(true)
			fmt.Fprint(w, `{}`)
		case "/containers/create":
			var request struct{ Image string }
			_ = json.NewDecoder(r.Body).Decode(&request) // The test fails without the name.
			refuse(http.StatusBadRequest, "created "+request.Image)
		default:
			if strings.HasPrefix(path, "/images/") && !hasImage.Load() {
				refuse(http.StatusNotFound, "no such image")
				return
			}
			fmt.Fprint(w, `{"Config": {}}`)
		}
	}
}
