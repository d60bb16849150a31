package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
)

func (s *engine) Inspect(ctx context.Context) error {
	d, err := s.describe(ctx)
	if err != nil {
		return err
	}
	if !d.OutboxDenied { // the server would log each refused statement
		d.SequenceIsBehind, err = s.db.SequenceIsBehind(ctx)
	}
	return cmp.Or(d.Check(s.Settings.Service), err)
}

// describe returns the properties of the database that every role may read.
func (s *engine) describe(ctx context.Context) (Description, error) {
	version, err := s.db.ServerVersion(ctx)
	if err := cmp.Or(err, pgcatalog.CheckServer(version)); err != nil {
		return Description{}, err
	}
	migrated := s.checkMigrated(ctx, s.db)
	d, err := s.db.InspectDatabase(ctx)
	// The owner comes first: nobody should migrate another service's tables.
	owned := eventstore.CheckOwner(cmp.Or(d.Service, s.Settings.Service), s.Settings.Service)
	if err := cmp.Or(owned, migrated, err); err != nil {
		return Description{}, err
	}
	return Description{
		Service: d.Service, Version: int32(d.Version), ServerEncoding: d.ServerEncoding,
		ClientEncoding: d.ClientEncoding, Standby: d.Standby, ReadOnly: d.ReadOnly, Role: d.Role,
		InOrder: d.InOrder, Forgets: d.Forgets, Hidden: d.Hidden, OutboxDenied: !d.ReadsOutbox,
	}, nil
}

// Description describes the properties of a PostgreSQL database that a relay depends on.
type Description struct {
	Service                        string // the owner of the tables
	Version                        int32
	ServerEncoding, ClientEncoding string
	Standby, ReadOnly              bool
	InOrder                        bool // the sequence issues numbers in order
	Forgets                        bool // outbox_relay is unlogged
	Role                           string
	Hidden                         string // a table that row-level security hides from Role
	SequenceIsBehind               bool
	OutboxDenied                   bool // Role may not read the table outbox
}

// Check reports why service's relay cannot use the database. The error wraps eventstore.ErrUnusable
// if retrying cannot help.
func (d Description) Check(service string) error {
	err := d.check(service)
	if err == nil || errors.Is(err, handlertx.ErrReadOnly) {
		return err
	}
	return eventstore.RefusedSetting{Err: err}
}

func (d Description) check(service string) error {
	const oldest = 140000
	switch {
	case d.Service == "":
		return fmt.Errorf("the row of outbox_meta is missing, or hidden from the role %q: "+
			"insert it again as the migration does, with the service %q, or grant SELECT",
			d.Role, service)
	case d.Service != service:
		return eventstore.CheckOwner(d.Service, service)
	case d.Version < oldest:
		return fmt.Errorf("%w: the server's version is %d, and at least %d (PostgreSQL 14) "+
			"is needed: upgrade it",
			eventstore.ErrUnusable, d.Version, oldest)
	case d.ServerEncoding != "UTF8":
		return fmt.Errorf("%w: its encoding is %s, which cannot hold every key and header: "+
			"create it with ENCODING 'UTF8'",
			eventstore.ErrUnusable, d.ServerEncoding)
	case d.ClientEncoding != "UTF8":
		return fmt.Errorf("client_encoding is %s, but pgx requires UTF8: remove the setting from "+
			"the role %q, the database or the connection string",
			d.ClientEncoding, d.Role)
	case d.Standby:
		return fmt.Errorf("the server is a standby, but %w, for example with "+
			"target_session_attrs=read-write", handlertx.ErrReadOnly)
	case d.ReadOnly:
		return fmt.Errorf("transactions are read-only, but %w, or set "+
			"default_transaction_read_only to off for the role %q", handlertx.ErrReadOnly, d.Role)
	case !d.InOrder:
		return errors.New("the sequence outbox_seq can issue numbers out of order, which would " +
			"lose events: ALTER SEQUENCE … CACHE 1 INCREMENT BY 1 NO CYCLE, then restart the " +
			"applications that enqueue")
	case d.SequenceIsBehind:
		return errors.New("the sequence outbox_seq is behind the pending events, so new events " +
			"would overtake them: use the sequences command, or " +
			"run SELECT setval('outbox_seq', max(seq)) FROM outbox")
	case !d.Forgets:
		return errors.New("outbox_relay is not an unlogged table, and a crash of the database " +
			"would go unnoticed: ALTER TABLE outbox_relay SET UNLOGGED")
	case d.OutboxDenied:
		return handlertx.ErrOutboxDenied
	case d.Hidden != "":
		return fmt.Errorf("row-level security hides every row of %s from the role %q: "+
			"create a policy for the role that allows SELECT, UPDATE and DELETE", d.Hidden, d.Role)
	}
	return nil
}
