package output

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"syscall"
)

// StageName is the name of the staging directories for new files. There is one next to the lock and
// one in each target directory, so that renames stay within a file system. Go tools ignore them
// because of the leading dot, and git because they contain a .gitignore.
const StageName = ".outboxgen.tmp"

const (
	ignoreName  = ".gitignore"
	journalName = "journal.json"
)

var ignoreText = []byte("# " + Marker + "\n*\n")

// journal lists what Clean must remove after a killed run. It is written to the staging directory
// beside the lock before any other directory is created.
type journal struct {
	Stages []string // the directories that get their own staging directory
	Made   []string // the directories that the run creates, parents first
}

// Scratch creates a temporary directory for child processes and returns its operating system path.
// Clean removes it.
func (d Dir) Scratch() (string, error) {
	const name = StageName + "/scratch"
	err := d.makeStage(".")
	if err == nil {
		err = d.Mkdir(name, 0o755)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return "", d.describe(name, err)
	}
	return path.Join(d.Root.Name(), name), nil
}

// Interrupted reports whether a killed run left files behind. The caller should hold the directory,
// to rule out a run in progress.
func (d Dir) Interrupted() bool {
	ours, err := d.isStage(".")
	return ours && err == nil
}

// Clean removes the temporary files of this run and of any killed run.
func (d Dir) Clean() error {
	if ours, err := d.isStage("."); err != nil || !ours {
		return err
	}
	var j journal
	if data, err := fs.ReadFile(d.FS(), path.Join(StageName, journalName)); err == nil {
		_ = json.Unmarshal(data, &j) // If it is incomplete, nothing that it names exists yet.
	}
	var errs []error
	for _, dir := range j.Stages {
		errs = append(errs, d.removeStage(dir))
	}
	for _, dir := range slices.Backward(j.Made) {
		_ = d.Remove(dir) // A directory that is in use stays.
	}
	if err := errors.Join(errs...); err != nil {
		return err // Keep the journal, so that the next run can try again.
	}
	return d.removeStage(".")
}

// isStage reports whether dir contains a staging directory that outboxgen made, which it recognises
// by the .gitignore. It returns an error if something else has that name. A killed run can leave a
// staging directory that is empty or has only part of its .gitignore, so those count too.
func (d Dir) isStage(dir string) (bool, error) {
	at := path.Join(dir, StageName)
	info, err := d.Lstat(at)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	if err != nil {
		return false, d.describe(at, err)
	}
	var entries []fs.DirEntry
	if info.IsDir() {
		if entries, err = fs.ReadDir(d.FS(), at); err != nil {
			return false, d.describe(at, err)
		}
		if len(entries) == 0 {
			return true, nil
		}
	}
	ignore, err := fs.ReadFile(d.FS(), path.Join(at, ignoreName))
	whole := bytes.Equal(ignore, ignoreText)
	if info.IsDir() && err == nil &&
		(whole || len(entries) == 1 && bytes.HasPrefix(ignoreText, ignore)) {
		return true, nil
	}
	return false,
		fmt.Errorf("%s: not overwritten; outboxgen needs this name for temporary files: move or "+
			"rename it", d.Display(at))
}

// makeStage creates the staging directory in dir, unless a complete one exists.
func (d Dir) makeStage(dir string) error {
	if ours, err := d.isStage(dir); err != nil {
		return err
	} else if ours {
		data, err := d.ReadFile(path.Join(dir, StageName, ignoreName))
		if err == nil && bytes.Equal(data, ignoreText) {
			return nil
		}
		if err := d.removeStage(dir); err != nil {
			return err
		}
	}
	at := path.Join(dir, StageName)
	if err := d.Mkdir(at, 0o755); err != nil {
		return err
	}
	return d.create(path.Join(at, ignoreName), ignoreText, 0o644)
}

// removeStage removes the staging directory in dir. It removes the .gitignore last, because isStage
// recognises the directory by that file.
func (d Dir) removeStage(dir string) error {
	if ours, err := d.isStage(dir); err != nil || !ours {
		return err
	}
	at := path.Join(dir, StageName)
	entries, err := fs.ReadDir(d.FS(), at)
	if err != nil {
		return d.describe(at, err)
	}
	for _, e := range entries {
		if e.Name() != ignoreName {
			if err := d.RemoveAll(path.Join(at, e.Name())); err != nil {
				return d.describe(at, err)
			}
		}
	}
	for _, name := range []string{path.Join(at, ignoreName), at} {
		if err := d.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return d.describe(at, err)
		}
	}
	return nil
}

// create writes a file that is not there yet.
func (d Dir) create(name string, data []byte, mode fs.FileMode) error {
	f, err := d.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// prepare creates the missing directories and the staging directories that steps need. It lists
// them in the journal first, so that they can be removed if the run is killed.
func (d Dir) prepare(steps []Write) error {
	var j journal
	for _, w := range steps {
		dir := path.Dir(w.Path)
		if !w.removal && dir != "." && !slices.Contains(j.Stages, dir) {
			j.Stages = append(j.Stages, dir)
		}
	}
	for _, dir := range j.Stages {
		missing, err := d.missing(dir)
		if err != nil {
			return err
		}
		for _, name := range missing {
			if !slices.Contains(j.Made, name) {
				j.Made = append(j.Made, name)
			}
		}
	}
	if err := d.begin(j); err != nil {
		return err
	}
	for _, dir := range j.Made {
		if err := d.Mkdir(dir, 0o755); err != nil {
			return d.describe(dir, err)
		}
	}
	for _, w := range steps {
		if w.removal {
			continue
		}
		if err := d.makeStage(path.Dir(w.Path)); err != nil {
			return d.describe(w.Path, err)
		}
	}
	return nil
}

// begin creates the staging directory beside the lock, and writes the journal into it.
func (d Dir) begin(j journal) error {
	data, err := json.Marshal(j)
	if err == nil {
		err = d.makeStage(".")
	}
	if err == nil {
		err = d.create(path.Join(StageName, journalName), data, 0o644)
	}
	if err != nil {
		return d.describe(StageName, err)
	}
	return nil
}

// missing returns the directories that must be created for dir to exist, parents first.
func (d Dir) missing(dir string) ([]string, error) {
	var names []string
	for ; dir != "."; dir = path.Dir(dir) {
		_, err := d.Stat(dir)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, d.describe(dir, err)
		}
		names = append(names, dir)
	}
	slices.Reverse(names)
	return names, nil
}

// staged returns the path of a step's file in the staging directory.
func staged(w Write, step int) string {
	return path.Join(path.Dir(w.Path), StageName, strconv.Itoa(step))
}
