//go:build unix && servers

package faults_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"
)

// ledger is a directory in which producers and consumers note what the database has told them, so
// that it can be held to that. They write after the commit: what a process did not live to note may
// or may not have happened.
type ledger string

// The books of a ledger.
const (
	committed  = "committed"   // events with a key whose transaction is committed
	strays     = "strays"      // events without a key, the same
	rolledBack = "rolled-back" // events whose transaction was rolled back
	applied    = "applied"     // events whose effect is committed
	duplicates = "duplicates"  // events that the inbox took for duplicates
)

// entry says that a transaction began and ended at these times, as its process saw it.
type entry struct {
	began, ended time.Time
	id           uuid.UUID
}

// entryBytes divides the size of a page, at which the kernel may cut off what a killed process
// writes.
const entryBytes = 32

// note adds events to a book, which any number of processes may write.
func (l ledger) note(book string, began time.Time, ids ...uuid.UUID) error {
	ended := time.Now()
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, uint64(began.UnixNano()))
		b = binary.BigEndian.AppendUint64(b, uint64(ended.UnixNano()))
		b = append(b, id[:]...)
	}
	f, err := os.OpenFile(l.file(book), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Close())
}

// count returns how many events are in a book.
func (l ledger) count(book string) int {
	info, err := os.Stat(l.file(book))
	if err != nil {
		return 0 // nobody has written it yet
	}
	return int(info.Size() / entryBytes)
}

func (l ledger) read(book string) ([]entry, error) {
	data, err := os.ReadFile(l.file(book))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil || len(data)%entryBytes != 0 {
		return nil, fmt.Errorf("%s has %d bytes: %w", l.file(book), len(data), err)
	}
	entries := make([]entry, 0, len(data)/entryBytes)
	for ; len(data) > 0; data = data[entryBytes:] {
		entries = append(entries, entry{
			began: time.Unix(0, int64(binary.BigEndian.Uint64(data))),
			ended: time.Unix(0, int64(binary.BigEndian.Uint64(data[8:]))),
			id:    uuid.UUID(data[16:entryBytes]),
		})
	}
	return entries, nil
}

func (l ledger) file(book string) string { return filepath.Join(string(l), book+".ledger") }

// backlog is how many events have no effect yet, roughly.
func (l ledger) backlog() int { return l.count(committed) - l.count(applied) }
