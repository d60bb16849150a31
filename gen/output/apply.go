package output

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
)

// Apply stages the new files, moves them into place, removes stale files and finally moves the lock
// into place.
//
// If it fails, or ctx is done before the first move, the directory is left unchanged. If the
// process is killed, no file is partly written, the lock lists the new files, and the next run
// completes the work.
func (c *Changes) Apply(ctx context.Context, dir Dir) (err error) {
	steps := c.steps()
	if len(steps) == 0 {
		return nil
	}
	defer func() { err = errors.Join(err, dir.Clean()) }()

	if err := dir.prepare(steps); err != nil {
		return err
	}
	for i, w := range steps {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := dir.stage(w, i); err != nil {
			return err
		}
	}

	// From here on, ctx is ignored, so that a signal does not leave a mixture of two runs.
	for i, w := range steps {
		if err := dir.commit(w, i); err != nil {
			return errors.Join(err, dir.takeBack(steps[:i]))
		}
	}
	for _, name := range c.stale {
		prune(dir, name)
	}
	return nil
}

// Create creates all of the files or none. If one already exists, the error names it and wraps
// fs.ErrExist.
func (d Dir) Create(ctx context.Context, files ...Write) error {
	for _, f := range files {
		if _, err := d.Lstat(f.Path); err == nil {
			return d.describe(f.Path, fs.ErrExist)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return d.describe(f.Path, err)
		}
	}
	if err := d.Clean(); err != nil {
		return err
	}
	return (&Changes{Write: files}).Apply(ctx, d)
}

// steps returns all changes in their order.
func (c *Changes) steps() []Write {
	var steps []Write
	if c.begun != nil {
		steps = append(steps, *c.begun)
	}
	steps = append(steps, c.Write...)
	steps = append(steps, c.remove...)
	if c.lock != nil {
		steps = append(steps, *c.lock)
	}
	return steps
}

// stage writes a step's new contents to a file in the staging directory, with the permissions of
// the file that it will replace.
func (d Dir) stage(w Write, step int) error {
	if w.removal {
		return nil
	}
	name := staged(w, step)
	if err := d.create(name, w.Data, 0o644); err != nil {
		return d.describe(w.Path, err)
	}
	if !w.Missing() {
		if err := d.Chmod(name, w.mode); err != nil {
			return d.describe(w.Path, err)
		}
	}
	return nil
}

// commit moves a step's staged file into place or, for a removal, deletes the file.
func (d Dir) commit(w Write, step int) error {
	var err error
	if w.removal {
		err = d.Remove(w.Path)
	} else {
		err = d.Rename(staged(w, step), w.Path)
	}
	if err != nil && !(w.removal && errors.Is(err, fs.ErrNotExist)) {
		return d.describe(w.Path, err)
	}
	return nil
}

// takeBack undoes the steps that were committed, in reverse order.
func (d Dir) takeBack(done []Write) error {
	var errs []error
	for i, w := range slices.Backward(done) {
		var err error
		if w.Missing() {
			err = d.Remove(w.Path)
		} else {
			old := Write{Path: w.Path, Data: w.Old, Old: w.Old, mode: w.mode}
			if err = d.makeStage(path.Dir(w.Path)); err == nil {
				err = d.stage(old, -1-i)
			}
			if err == nil {
				err = d.commit(old, -1-i)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%w (could not restore the file; run the command again)",
				d.describe(w.Path, err)))
		}
	}
	return errors.Join(errs...)
}

// prune removes the directories above a removed file that are now empty. It stops at a symbolic
// link, because Remove would delete the link even if its target is not empty.
func prune(dir Dir, name string) {
	for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
		info, err := dir.Lstat(parent)
		if err != nil || !info.IsDir() || dir.Remove(parent) != nil {
			break
		}
	}
}
