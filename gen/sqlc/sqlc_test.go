package sqlc

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// fake returns a program that acts as sqlc: version prints one, generate runs the script with $dir
// as the configuration's directory.
func fake(t *testing.T, version, script string) Command {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("the fake is a shell script")
	}
	path := filepath.Join(t.TempDir(), "sqlc")
	text := "#!/bin/sh\nif [ \"$1\" = version ]; then echo '" + version +
		"'; exit; fi\ndir=$(dirname \"$3\")\n" + script + "\n"
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return Command{Args: []string{"/bin/sh", path}, Timeout: time.Minute}
}

func input() map[string][]byte {
	return map[string][]byte{"schema.sql": []byte("S"), "queries.sql": []byte("Q"),
		"sqlc.yaml": []byte("C")}
}

func TestCompileReturnsTheGoFilesAndCleansUp(t *testing.T) {
	t.Parallel()
	told := filepath.Join(t.TempDir(), "told")
	c := fake(t, "v1.31.1",
		`cat "$dir/schema.sql" "$dir/queries.sql" "$dir/sqlc.yaml" > "$dir/db.go"; echo m > "$dir/models.go"; echo "$dir" > '`+told+`'`)
	got, err := c.Compile(t.Context(), "", input())
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != 2 || string(got["db.go"]) != "SQC" || string(got["models.go"]) != "m\n" {
		t.Errorf("got %q", got)
	}
	dir, err := os.ReadFile(told)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(strings.TrimSpace(string(dir))); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the temporary directory is left: %v", err)
	}
}

func TestCompileWorksBelowAPathThatLooksLikeAPattern(t *testing.T) {
	t.Parallel()
	// Like sqlc, the fake finds no input below brackets.
	c := fake(t, "v1.31.1", `case $dir in *\[*) exit 1;; esac; echo m > "$dir/models.go"`)
	for _, name := range []string{"[old]", "[unclosed", `back\slash`} {
		parent := filepath.Join(t.TempDir(), name)
		if err := os.Mkdir(parent, 0o700); err != nil {
			t.Fatal(err)
		}

		got, err := c.Compile(t.Context(), parent, input())
		if err != nil || string(got["models.go"]) != "m\n" {
			t.Errorf("below %s: got %q, %v, want models.go", name, got, err)
		}
	}
}

// TestNobodyIsToldToWaitForWhatIsBuilt has sqlc compile for longer than building may take in
// silence.
func TestNobodyIsToldToWaitForWhatIsBuilt(t *testing.T) {
	t.Parallel()
	begun := filepath.Join(t.TempDir(), "begun")
	c := fake(t, "v1.31.1", `echo > '`+begun+`'; sleep 2; echo > "$dir/db.go"`)
	c.Builds = true
	c.Notice = func() {
		if _, err := os.Stat(begun); err == nil {
			t.Error("sqlc is said to be built while it compiles")
		}
	}
	if _, err := c.Compile(t.Context(), "", input()); err != nil {
		t.Fatal(err)
	}
}

func TestErrorsInTheSQLHaveTheirPlaces(t *testing.T) {
	t.Parallel()
	c := fake(t, "v1.31.1", `echo '# package outboxdb
queries.sql:188:1: relation "inboxx" does not exist
schema.sql:3:9: syntax error at or near "TABLEE": x' >&2; exit 1`)
	_, err := c.Compile(t.Context(), "", input())
	var compile *CompileError
	if !errors.As(err, &compile) {
		t.Fatalf("got error %v, want a *CompileError", err)
	}
	want := []Problem{
		{"queries.sql", 188, 1, `relation "inboxx" does not exist`},
		{"schema.sql", 3, 9, `syntax error at or near "TABLEE": x`},
	}
	if !slices.Equal(compile.Problems, want) {
		t.Errorf("got %+v, want %+v", compile.Problems, want)
	}
	if !strings.Contains(err.Error(), `queries.sql:188:1: relation`) {
		t.Errorf("got %q", err)
	}
}

func TestOtherFailuresShowWhatWasSaid(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, version, script, want string }{
		{"a failure", "v1.31.1", "echo no such option >&2; exit 3",
			"exit status 3\nno such option"},
		{"a silent failure", "v1.31.1", "exit 4", "exit status 4"},
		{"no Go files", "v1.31.1", "true", "generated no Go files"},
		{"too old", "v1.31.0", "true",
			"older than v1.31.1: run go install github.com/sqlc-dev/sqlc"},
		{"far too old", "1.9.0", "true", "older than v1.31.1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			_, err := fake(t, test.version, test.script).Compile(t.Context(), "", input())
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got error %v, want %q in it", err, test.want)
			}
		})
	}
}

func TestAnUnknownVersionIsTakenAsItIs(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"v1.31.1", "v2.0.0", "(devel)", "abcdef0"} {
		if _, err := fake(t, version, `echo x > "$dir/db.go"`).Compile(t.Context(), "",
			input()); err != nil {
			t.Errorf("%s: %v", version, err)
		}
	}
}

func TestFindTakesPathAndThenLooksUpwards(t *testing.T) {
	lists, not := "module m\n\ntool "+pkg+"\n", "module m\n"
	above := map[string]string{"repo/svc/go.mod": not, "repo/go.mod": lists}
	for _, test := range []struct {
		name   string
		onPath string // its version; "" if there is none
		files  map[string]string
		dir    string // relative to the root of the files, where the tool is found; "PATH"
	}{
		{"sqlc on PATH", "v1.31.1", above, "PATH"},
		{"too old a sqlc on PATH", "v1.31.0", above, "repo"},
		{"its own module", "", map[string]string{"repo/svc/go.mod": lists,
			"repo/tools/go.mod": lists}, "repo/svc"},
		{"tools beside it", "", map[string]string{"repo/svc/go.mod": not,
			"repo/svc/tools/go.mod": lists}, "repo/svc/tools"},
		{"tools above its module", "", map[string]string{"repo/svc/go.mod": not,
			"repo/go.mod": not, "repo/tools/go.mod": lists}, "repo/tools"},
		{"the module above", "", above, "repo"},
		{"not beyond the repository", "", map[string]string{"repo/svc/go.mod": not,
			"go.mod": lists}, ""},
		{"another tool", "", map[string]string{"repo/svc/go.mod": "module m\ntool x.test/sqlc\n"},
			""},
	} {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			t.Setenv("PATH", root)
			program := filepath.Join(root, "sqlc")
			if test.onPath != "" {
				write(t, program, "#!/bin/sh\necho "+test.onPath+"\n")
			}
			write(t, filepath.Join(root, "repo/.git/config"), "")
			for name, data := range test.files {
				write(t, filepath.Join(root, name), data)
			}
			got, err := Find(t.Context(), "", filepath.Join(root, "repo/svc/deep/er"))
			want := Command{Args: []string{"go", "tool", "sqlc"},
				Dir: filepath.Join(root, test.dir)}
			switch test.dir {
			case "":
				want = Command{}
			case "PATH":
				want = Command{Args: []string{program}}
			}
			if got.Dir != want.Dir || !slices.Equal(got.Args, want.Args) ||
				(err != nil) != (test.dir == "") {
				t.Errorf("got %q in %q and error %v, want %q in %q", got.Args, got.Dir, err,
					want.Args, want.Dir)
			}
			if passed := got.Instead != nil; passed != (test.onPath == "v1.31.0") {
				t.Errorf("got %v as the reason against PATH", got.Instead)
			}
		})
	}
}

func write(t *testing.T, name, data string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700),
		os.WriteFile(name, []byte(data), 0o700)); err != nil {
		t.Fatal(err)
	}
}

func TestFindSaysHowToInstall(t *testing.T) {
	t.Setenv("PATH", "")
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, ".git"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := Find(t.Context(), "", root)
	if err == nil || !strings.Contains(err.Error(),
		"go install github.com/sqlc-dev/sqlc/cmd/sqlc@v1.31.1") {
		t.Errorf("got error %v, want the command that installs it", err)
	}
	if _, err := Find(t.Context(), filepath.Join(root, "nowhere"), root); err == nil ||
		!strings.Contains(err.Error(), "--sqlc") {
		t.Errorf("got error %v, want one about the flag", err)
	}
}
