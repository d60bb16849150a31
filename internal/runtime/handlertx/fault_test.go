package handlertx

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
)

// The table of errors in internal/integration/feature/handlers has those that a test can provoke on
// each engine. This one has the others, and the combinations with the store's own errors.
func TestOnlyTheDriversErrorsAreTheServersFault(t *testing.T) {
	pg := func(code, file string) error { return &pgconn.PgError{Code: code, File: file} }
	lost := func(err error) error { return mark(ErrConnectionLost, err) }
	login := func(err error) error { return &pgconn.ConnectionError{Err: err} }
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	fullDisk := pg("53100", "md.c")
	for name, c := range map[string]struct {
		err  error
		want fault.Cause
	}{
		"a full disk":                   {fullDisk, fault.FullDisk},
		"its text":                      {errors.New(fullDisk.Error()), fault.Own},
		"a disk quota":                  {pg("XX000", "md.c"), fault.FullDisk},
		"a read-only file system":       {pg("42501", "md.c"), fault.FullDisk},
		"Supavisor has no room":         {pg("XX000", ""), fault.Resources},
		"RDS Proxy has no room":         {pg("08000", ""), fault.Resources},
		"another internal error":        {pg("XX000", "lsyscache.c"), fault.Own},
		"a missing privilege":           {pg("42501", "aclchk.c"), fault.Own},
		"a statement's temporary files": {pg("53100", "buffile.c"), fault.Resources},
		"a pooler without room":         {pg("08P01", ""), fault.Resources},
		"a pooler that ends a session":  {lost(pg("08P01", "")), fault.Connection},
		"a faulty request":              {pg("08P01", "postgres.c"), fault.Own},
		"a foreign server":              {pg("08003", "dblink.c"), fault.Own},
		"its full disk":                 {pg("53100", "connection.c"), fault.Own},
		"a damaged log":                 {pg("XX000", "slru.c"), fault.Resources},
		"a nil pointer":                 {(*pgconn.PgError)(nil), fault.Own},

		"no answer to a login":   {new(pgconn.ConnectError), fault.Down},
		"the same from New2":     {login(refused), fault.Down},
		"a wrong password":       {login(pg("28P01", "auth.c")), fault.Unclear},
		"the same on lib/pq":     {pg("28P01", "auth.c"), fault.Unclear},
		"a missing database":     {login(pg("3D000", "postinit.c")), fault.Unclear},
		"a closed connection":    {pgconn.ErrConnClosed, fault.Connection},
		"a bad connection":       {driver.ErrBadConn, fault.Connection},
		"any refused connection": {refused, fault.Unclear},
		"any unknown host":       {new(net.DNSError), fault.Unclear},
		"any cut answer":         {io.ErrUnexpectedEOF, fault.Unclear},
		"the store's cut answer": {MarkLost(io.ErrUnexpectedEOF), fault.Connection},
		"a cancelled statement":  {errors.Join(pgconn.ErrConnClosed, context.Canceled), fault.Own},
		"a cancelled call":       {errors.Join(refused, context.Canceled), fault.Own},

		"a second address": {errors.Join(login(refused), login(pg("53300", ""))), fault.Resources},

		"a replaced error":      {WithCause(errors.New("not saved"), fault.Storage), fault.Storage},
		"a charged error":       {WithCause(lost(fullDisk), fault.Own), fault.Own},
		"an excused error":      {WithCause(context.DeadlineExceeded, fault.Store), fault.Store},
		"a permanent error":     {errors.Join(fullDisk, ErrPermanent), fault.Own},
		"a silent connection":   {ErrSilent, fault.Resources},
		"an unreachable server": {ErrUnreachable, fault.Store},
		"a read-only server":    {MarkReadOnly(errors.New("refused")), fault.Store},
		"a commit in doubt":     {CommitError(context.DeadlineExceeded), fault.Connection},
		"an ended session":      {lost(pg("57P01", "postgres.c")), fault.Connection},
		"a crash without room":  {lost(fullDisk), fault.FullDisk},
		"a session that idled":  {lost(pg("25P03", "postgres.c")), fault.Own},
		"a timeout there":       {errors.Join(fullDisk, context.DeadlineExceeded), fault.Timeout},
	} {
		if got := CauseOf(fmt.Errorf("save: %w", c.err), fault.PostgreSQL); got != c.want {
			t.Errorf("%s: got the cause %v, want %v", name, got, c.want)
		}
	}

	if got := CauseOf(fmt.Errorf("save: %w", fullDisk), fault.MySQL); got != fault.Own {
		t.Errorf("another engine's full disk: got the cause %v, want %v", got, fault.Own)
	}
}
