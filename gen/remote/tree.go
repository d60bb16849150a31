package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strings"
	"testing/fstest"
)

// Files returns the files under dir in a commit. The directory is relative to the repository root;
// "" means the root. The files can be read until ctx is done.
//
// Like a checkout, the result follows symbolic links within the repository, and enters submodules.
// A submodule can be read only if its clone in the working tree has the recorded commit.
func (r Repository) Files(ctx context.Context, commit, dir string) fs.FS {
	root := &object{repository: r, id: commit, mode: fs.ModeDir}
	return &tree{ctx: ctx, root: root, dir: dir}
}

// tree is a file system for a commit. It asks git for each file and directory on first use.
type tree struct {
	ctx  context.Context
	root *object
	dir  string
}

// object is a file, link or directory of a commit.
type object struct {
	repository  Repository // the one that stores the object
	id          string
	mode        fs.FileMode
	path        string  // from the root of the outermost repository
	parent      *object // nil for the root
	isSubmodule bool

	data     []byte             // nil until it is read
	children map[string]*object // nil until they are listed
}

// maxLinks limits the links that one path can lead through, because they can form a cycle.
const maxLinks = 8

// Open implements fs.FS. It also opens paths that start with "..", as output paths can.
func (t *tree) Open(name string) (fs.File, error) {
	file, err := t.open(path.Join(t.dir, name))
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return file, nil
}

func (t *tree) open(name string) (fs.File, error) {
	o, err := t.find(t.root, name, maxLinks)
	if err != nil {
		return nil, err
	}

	if !o.mode.IsDir() {
		if err := t.read(o); err != nil {
			return nil, err
		}
		base := path.Base(name)
		return fstest.MapFS{base: {Data: o.data, Mode: o.mode}}.Open(base)
	}

	if err := t.list(o); err != nil {
		return nil, err
	}
	entries := fstest.MapFS{}
	for name, child := range o.children {
		entries[name] = &fstest.MapFile{Mode: child.mode}
	}
	return entries.Open(".")
}

// find returns the file or directory to which a path leads from the directory o.
func (t *tree) find(o *object, name string, linksLeft int) (_ *object, err error) {
	for step := range strings.SplitSeq(name, "/") {
		switch step {
		case "", ".":
		case "..":
			o = o.parent
		default:
			if err := t.list(o); err != nil {
				return nil, err
			}
			o = o.children[step]
		}

		if o == nil {
			return nil, fs.ErrNotExist
		}
		if o.mode&fs.ModeSymlink != 0 {
			if o, err = t.follow(o, linksLeft); err != nil {
				return nil, err
			}
		}
	}
	return o, nil
}

// follow returns a link's target. Its error is never fs.ErrNotExist, because the target may have
// existed outside the commit.
func (t *tree) follow(link *object, linksLeft int) (*object, error) {
	if linksLeft == 0 {
		return nil, errors.New("too many symbolic links")
	}
	if err := t.read(link); err != nil {
		return nil, err
	}

	name := string(link.data)
	target, err := t.find(link.parent, name, linksLeft-1)
	if path.IsAbs(name) || errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the link %q leads to no file of the commit", link.path)
	}
	return target, err
}

// read fetches the contents of a file, or the target of a link.
func (t *tree) read(o *object) (err error) {
	if o.data == nil {
		o.data, err = o.repository.Git(t.ctx, "cat-file", "blob", o.id)
	}
	return err
}

// list fetches the children of a directory. A file has none.
func (t *tree) list(o *object) error {
	if o.children != nil || !o.mode.IsDir() {
		return nil
	}

	repository := o.repository
	if o.isSubmodule {
		top, err := t.root.repository.Git(t.ctx, "rev-parse", "--show-toplevel")
		if err != nil {
			return fmt.Errorf("the submodule %q has no clone: %w", o.path, err)
		}
		repository = Repository(filepath.Join(strings.TrimSuffix(string(top), "\n"), o.path))
	}

	out, err := repository.Git(t.ctx, "ls-tree", "-z", "--full-tree", o.id)
	if err != nil && o.isSubmodule && t.ctx.Err() == nil {
		return fmt.Errorf("the submodule %q lacks the commit %.12s: fetch its history",
			o.path, o.id)
	}
	if err != nil {
		return err
	}

	o.children = map[string]*object{}
	for entry := range strings.SplitSeq(string(out), "\x00") {
		about, name, _ := strings.Cut(entry, "\t")
		if fields := strings.Fields(about); len(fields) == 3 { // the mode, the type and the id
			o.children[name] = &object{
				repository: repository, id: fields[2], mode: fileMode(fields[0]),
				path: path.Join(o.path, name), parent: o, isSubmodule: fields[0] == modeSubmodule,
			}
		}
	}
	return nil
}

// The modes by which git tells the entries of a directory apart.
const (
	modeDirectory = "040000"
	modeLink      = "120000"
	modeSubmodule = "160000"
)

func fileMode(gitMode string) fs.FileMode {
	switch gitMode {
	case modeDirectory, modeSubmodule:
		return fs.ModeDir | 0o755
	case modeLink:
		return fs.ModeSymlink | 0o777
	}
	return 0o644
}
