package operate_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
)

func TestUINeedsAnAuthoriserBeyondLoopback(t *testing.T) {
	w := newWorld(t)
	for _, flags := range []string{"--listen :0", "--listen :0 --write", "--origin http://a.test"} {
		_, errs := w.run(operate.ExitFailed, "ui "+flags)
		w.contains(errs, "Authorise")
	}
	_, errs := w.run(operate.ExitFailed, "ui --write --as=")
	w.contains(errs, "--as")
}

func TestUIIsServedOnlyThroughItsLink(t *testing.T) {
	w := newWorld(t)
	serve := func(flags string) string {
		out, in := io.Pipe()
		code := make(chan int, 1)
		go func() {
			defer func() { _ = in.Close() }()
			code <- operate.Run(t.Context(), servicetest.OnStore(w.store), operate.Process{
				Args:   strings.Fields("ui --json --listen 127.0.0.1:0 " + flags),
				Stdout: in, Stderr: t.Output(), User: "on-call",
			})
		}()
		t.Cleanup(func() {
			if got := <-code; got != operate.ExitOK {
				t.Errorf("got exit code %d", got)
			}
		})
		var printed struct{ URL string }
		w.must(json.NewDecoder(out).Decode(&printed))
		return strings.TrimSuffix(printed.URL, "/")
	}
	get := func(address string) string {
		response, err := http.Get(address)
		w.must(err)
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		w.must(err)
		return fmt.Sprint(response.Request.URL, " ", response.Status, string(body))
	}
	reading := serve("--as=")
	w.contains(get(reading), "Read-only")
	w.contains(get(strings.TrimSuffix(reading, path.Base(reading))), "404 Not Found")
	link := serve("--write")
	w.contains(get(link), link+"/ 200", "on-call", "Can make changes")
	w.contains(get(link+"/reveal"), "403 Forbidden")
	w.contains(get(strings.TrimSuffix(link, path.Base(link))), "404 Not Found")
}
