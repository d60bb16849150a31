package service

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// GooseLockTimeout applies the flag --lock-timeout of the migrate command, from which ctx comes, to
// goose's SQL migrations for PostgreSQL. In the returned files, each transaction starts by setting
// lock_timeout, because a pooler refuses that setting in the URL or in PGOPTIONS. Migrations
// without a transaction are unchanged.
func GooseLockTimeout(ctx context.Context, files fs.FS) fs.FS {
	if limit := env.From(ctx).LockTimeout; limit > 0 {
		return limitedFiles{files, limit}
	}
	return files
}

var (
	gooseUp            = regexp.MustCompile(`(?im)^--\s*\+goose\s+Up[ \t\r]*$`)
	gooseNoTransaction = regexp.MustCompile(`(?im)^--\s*\+goose\s+NO TRANSACTION`)
)

type limitedFiles struct {
	files fs.FS
	limit time.Duration
}

func (l limitedFiles) Open(name string) (fs.File, error) {
	file, err := l.files.Open(name)
	if err != nil || !strings.HasSuffix(name, ".sql") {
		return file, err
	}
	text, err := io.ReadAll(file)
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	if !gooseNoTransaction.Match(text) {
		text = gooseUp.ReplaceAll(text,
			fmt.Appendf(nil, "$0\nSET LOCAL lock_timeout = %d;", max(1, l.limit.Milliseconds())))
	}
	return changedFile{file, bytes.NewReader(text)}, nil
}

type changedFile struct {
	fs.File
	text io.Reader
}

func (f changedFile) Read(p []byte) (int, error) { return f.text.Read(p) }
