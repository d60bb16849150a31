package handlertx

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
)

// The table of errors in internal/integration/feature/handlers has those that a test can provoke on
// each engine. This one has the others, and the combinations with the store's own errors.
func TestOnlyTheDriversErrorsAreTheServersFault(t *testing.T) {
	pg := func(code, file string) error { return &pgconn.PgError{Code: code, File: file} }
	lost := func(err error) error { return mark(ErrConnectionLost, err) }
	fullDisk := pg("53100", "md.c")
	for name, c := range map[string]struct {
		err  error
		want fault.Cause
	}{
		"a full disk":                   {fullDisk, fault.Server},
		"its text":                      {errors.New(fullDisk.Error()), fault.Own},
		"a disk quota":                  {pg("XX000", "md.c"), fault.Server},
		"a read-only file system":       {pg("42501", "md.c"), fault.Server},
		"Supavisor has no room":         {pg("XX000", ""), fault.Server},
		"another internal error":        {pg("XX000", "lsyscache.c"), fault.Own},
		"a missing privilege":           {pg("42501", "aclchk.c"), fault.Own},
		"a statement's temporary files": {pg("53100", "buffile.c"), fault.Ambiguous},
		"a pooler without room":         {pg("08P01", ""), fault.Server},
		"a pooler that ends a session":  {lost(pg("08P01", "")), fault.Connection},
		"a faulty request":              {pg("08P01", "postgres.c"), fault.Own},
		"no answer to a login":          {new(pgconn.ConnectError), fault.Ambiguous},
		"a nil pointer":                 {(*pgconn.PgError)(nil), fault.Own},

		"a replaced error":       {WithCause(errors.New("not saved"), fault.Server), fault.Server},
		"a charged error":        {WithCause(lost(fullDisk), fault.Own), fault.Own},
		"a permanent error":      {errors.Join(fullDisk, ErrPermanent), fault.Own},
		"a silent connection":    {ErrSilent, fault.Ambiguous},
		"an unreachable server":  {ErrUnreachable, fault.Server},
		"a read-only server":     {MarkReadOnly(errors.New("refused")), fault.Server},
		"a commit in doubt":      {CommitError(context.DeadlineExceeded), fault.Connection},
		"an ended session":       {lost(pg("57P01", "postgres.c")), fault.Connection},
		"a session that idled":   {lost(pg("25P03", "postgres.c")), fault.Own},
		"a timeout on that disk": {errors.Join(fullDisk, context.DeadlineExceeded), fault.Own},
	} {
		if got := CauseOf(fmt.Errorf("save: %w", c.err), fault.PostgreSQL); got != c.want {
			t.Errorf("%s: got the cause %v, want %v", name, got, c.want)
		}
	}

	if got := CauseOf(fmt.Errorf("save: %w", fullDisk), fault.MySQL); got != fault.Own {
		t.Errorf("another engine's full disk: got the cause %v, want %v", got, fault.Own)
	}
}
