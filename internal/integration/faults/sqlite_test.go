//go:build unix && servers

package faults_test

import (
	"database/sql"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
)

// sqliteFile is the path of a database file that all processes of a machine share.
type sqliteFile string

func openSQLite(w *world) sqliteFile {
	w.Helper()
	f := sqliteFile(filepath.Join(w.dir, "shop.db"))
	must(w.T, f.look(w, func(db *sql.DB) error {
		return migrate.Files(w.Context(), db, os.DirFS("../../fixtures/sqlite/plain/migrations"))
	}))
	return f
}

func (f sqliteFile) address(*world, string) string { return string(f) }

func (f sqliteFile) application() string { return onSQLite }

func (f sqliteFile) look(_ *world, use func(db *sql.DB) error) error {
	db, err := sql.Open("sqlite", "file:"+string(f)+fileSettings)
	if err != nil {
		return err
	}
	return errors.Join(use(db), db.Close())
}

func (f sqliteFile) faults(w *world) []fault {
	return []fault{{"cut the power", 3, func(*rand.Rand) string { return f.cutPower(w) }}}
}

// cutPower ends all processes at one moment, and goes on with what the disk has then: the database
// and its write-ahead log, without the index of the log, which is in memory.
func (f sqliteFile) cutPower(w *world) string {
	w.Helper()
	w.healing.Wait()
	for _, p := range w.processes {
		p.freeze(w.T)
	}
	disk := map[string][]byte{}
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(string(f) + suffix)
		if !errors.Is(err, fs.ErrNotExist) { // a closed database has no log
			must(w.T, err)
			disk[suffix] = data
		}
	}
	for _, p := range w.processes {
		p.kill(w.T)
	}
	for _, suffix := range []string{"", "-wal", "-shm"} {
		if err := os.Remove(string(f) + suffix); !errors.Is(err, fs.ErrNotExist) {
			must(w.T, err)
		}
	}
	for suffix, data := range disk {
		must(w.T, os.WriteFile(string(f)+suffix, data, 0o600))
	}
	for _, p := range w.processes {
		p.start(w.T)
	}
	return "of all processes"
}
