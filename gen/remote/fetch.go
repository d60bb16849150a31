package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Fetch reads another service's catalogue. Relative paths, including those of local repositories,
// are resolved against the directory home.
func Fetch(ctx context.Context, home string, l catalogue.Location) (*catalogue.Text, error) {
	switch {
	case l.Module != "":
		dir, err := moduleDir(ctx, l.Module)
		if err != nil {
			return nil, err
		}
		return read(output.DirFS(dir), l)
	case l.Git != "":
		return fromRepository(ctx, home, l)
	case l.Ref != "":
		here := Repository(home)
		commit, err := here.Commit(ctx, l.Ref)
		if err != nil {
			return nil, err
		}
		return read(here.Files(ctx, commit, ""), l)
	}
	at := filepath.Join(home, filepath.FromSlash(l.File))
	return read(output.DirFS(filepath.Dir(at)), l)
}

// read reads a catalogue and what it includes.
func read(root fs.FS, l catalogue.Location) (*catalogue.Text, error) {
	dir, name := root, path.Base(l.File)
	if l.Module+l.Ref != "" && path.Dir(l.File) != "." {
		var err error
		if dir, err = fs.Sub(root, path.Dir(l.File)); err != nil {
			return nil, err
		}
	}
	data, err := fs.ReadFile(dir, name)
	if err != nil {
		return nil, output.Reason(err)
	}

	text := catalogue.Read(l.String(), data, dir)
	text.SharedAllKeys = sharedAllKeys(dir)
	return text, nil
}

// sharedAllKeys returns lock.Model.SharedAllKeys of the lock in a catalogue's directory. An import
// does not need the lock, so one that is missing or unreadable is no error.
func sharedAllKeys(dir fs.FS) bool {
	data, _ := fs.ReadFile(dir, lock.Name)
	l, err := lock.Parse(data)
	return err == nil && l.Model.SharedAllKeys()
}

// moduleDir returns the directory of a module's version in the cache of the go command, which
// downloads it if it is not there.
func moduleDir(ctx context.Context, module string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
	cmd.Dir = os.TempDir() // away from the go.mod and go.sum of this module
	cmd.WaitDelay = waitDelay
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	var found struct{ Dir, Error string }
	if json.Unmarshal(out, &found) == nil && found.Error != "" {
		return "", fmt.Errorf("go mod download: %s", found.Error)
	}
	if err != nil {
		return "", fmt.Errorf("go mod download: %w: %s", err, strings.TrimSpace(stderr.String()))
	}
	return found.Dir, nil
}

// fromRepository reads a catalogue from another git repository. It fetches only the one commit,
// into a temporary repository.
func fromRepository(
	ctx context.Context, home string, l catalogue.Location,
) (text *catalogue.Text, err error) {
	temp, err := os.MkdirTemp("", "outboxgen-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	bare := Repository(temp)
	if _, err := bare.Git(ctx, "init", "--quiet", "--bare", "."); err != nil {
		return nil, err
	}
	_, err = Repository(home).Git(ctx, "--git-dir="+temp, "fetch", "--quiet", "--depth=1",
		"--end-of-options", l.Git, l.Ref)
	if err != nil {
		return nil, err
	}
	return read(bare.Files(ctx, "FETCH_HEAD", ""), l)
}
