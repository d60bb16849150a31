//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	onStores  = "several stores"
	envSocket = "FAULTS_SOCKET" // of a replica's endpoints

	// These are files in a tenant's ledger, with which the test steers the replicas.
	quietFile = "quiet" // they stop producing, and each confirms it in a file of its own
	gateFile  = "gate"  // they leave the tenant's messages with the broker

	// sharedEntity is the one key that all tenants use.
	sharedEntity = "entity 0"
)

func init() {
	roles["replica"] = runReplica
	applications[onStores] = func(context.Context, string) (application, error) {
		return application{close: func() {}}, nil // the service opens the stores
	}
}

func (l ledger) of(tenant string) ledger { return ledger(filepath.Join(string(l), tenant)) }

func (l ledger) has(file string) bool {
	_, err := os.Stat(filepath.Join(string(l), file))
	return err == nil
}

// runReplica runs every role of the service, and producers that use its stores.
func runReplica(ctx context.Context, _ application, l ledger) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	longest, err := time.ParseDuration(os.Getenv(envPause))
	if err != nil {
		return err
	}
	s, err := service.New(replicaConfig(l))
	if err != nil {
		return err
	}
	_ = os.Remove(os.Getenv(envSocket)) // a killed predecessor's
	listener, err := net.Listen("unix", os.Getenv(envSocket))
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	endpoints := s.Endpoints()
	go func() { _ = http.Serve(listener, endpoints) }()
	var producing sync.WaitGroup
	mistakes := make([]error, len(tenantNames))
	for i, name := range tenantNames {
		producing.Go(func() {
			if mistakes[i] = produceIn(ctx, s, name, l.of(name), longest); mistakes[i] != nil {
				stop()
			}
		})
	}
	err = s.Run(ctx)
	stop()
	producing.Wait()
	return errors.Join(append(mistakes, err)...)
}

// produceIn commits transactions in a store whenever that is available.
func produceIn(
	ctx context.Context, s *service.Service, name string, l ledger, longest time.Duration,
) error {
	ids, limit := new(derivedIDs), int64(20)
	if longest < time.Second { // the long form
		limit = 150
	}
	for ; ctx.Err() == nil && !l.has(quietFile); pause(ctx, rand.N(longest)) {
		err := s.UseStore(ctx, name, func(ctx context.Context, store service.Store) error {
			b := business{name: name, store: store.(*events.Store), ids: ids}
			if n, err := b.unfinished(ctx); err != nil || n > limit {
				pause(ctx, 500*time.Millisecond)
				return err
			}
			return new(producer).work(ctx, b.application(), l)
		})
		if isMistake(err) {
			return err
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	confirmation := quietFile + filepath.Base(os.Getenv(envSocket))
	return os.WriteFile(filepath.Join(string(l), confirmation), nil, 0o600)
}

func replicaConfig(l ledger) service.Config {
	brokers := kafkaClient(strings.TrimPrefix(os.Getenv(envBroker), kafkaScheme)).brokers()
	return service.Config{
		Stores: &stores.Config{
			Open: func(_ context.Context, db *stores.Database) (stores.Opened, error) {
				pool, err := outboxpostgres.DB(db)
				if err != nil {
					return stores.Opened{}, err
				}
				b := business{name: db.Name, store: events.NewStore(pool)}
				return stores.Opened{Store: b.store, Handlers: b.bind(l.of(db.Name))}, nil
			},
			ForMessage: func(_ context.Context, m *outbox.Message) (string, error) {
				name := m.Headers[eventstore.HeaderStore]
				if l.of(name).has(gateFile) {
					return "", errors.New("the gate is closed")
				}
				return name, nil
			},
			ForRequest: func(r *http.Request) (string, error) { return r.Host, nil },
			// Stores become idle and wake many times during the test.
			PollInterval: 300 * time.Millisecond, IdleAfter: 600 * time.Millisecond,
			ListInterval: 200 * time.Millisecond,
		},
		Handlers: business{store: new(events.Store)}.bind(l),
		Transport: refusingTransport{outboxkafka.NewTransport([]kgo.Opt{
			brokers, kgo.SessionTimeout(3 * time.Second),
			kgo.HeartbeatInterval(200 * time.Millisecond),
		}, outboxkafka.TransportConfig{Partitions: 1})},
		Relay: outbox.Config{
			Lease: lease, PublishTimeout: lease / 3,
			MinRetryDelay: 10 * time.Millisecond, MaxRetryDelay: 200 * time.Millisecond,
			MaxAttempts: 100, // on a busy machine, publishes time out, which costs attempts
		},
		Subscriber: subscribe.Config{
			MinRetryDelay: 100 * time.Millisecond, MaxRetryDelay: time.Second,
		},
		Jobs: jobs.Config{Lease: lease},
	}
}

type refusingTransport struct{ transport.Transport }

func (t refusingTransport) Publisher(
	ctx context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	p, err := t.Transport.Publisher(ctx, topology)
	if err != nil {
		return nil, err
	}
	return refusing{p.(outbox.BatchPublisher)}, nil
}

// derivedIDs returns the same ids for every tenant of a process, and never one twice.
type derivedIDs struct{ count uint64 }

var processID = uuid.New()

func (d *derivedIDs) next() outbox.ID {
	field := processID
	d.count++
	binary.BigEndian.PutUint64(field[8:], d.count)
	return events.ChargeCreatedV1{ID: field}.OutboxID()
}

// storedID converts the id of a store's message to the one that Enqueue returned.
func storedID(store string, id outbox.ID) outbox.ID {
	return eventstore.Identity{Name: store, Scoped: true}.EnqueuedID(id)
}

// tenantTables extend tables. The numbers of jobs and responses end in the tenant's mark.
const tenantTables = `
CREATE TABLE tenant (mark bigint NOT NULL);
CREATE TABLE handled (place bigserial, entity text NOT NULL, n bigint NOT NULL);
CREATE TABLE chore (n bigint NOT NULL);
CREATE TABLE request (n bigint NOT NULL);`

// business is one tenant's handlers.
type business struct {
	name  string
	store *events.Store
	ids   *derivedIDs // nil for random ones
}

func (b business) bind(l ledger) binding.Set {
	set := events.Handlers{
		Witness: b, Chores: b, API: b, Scope: func(*http.Request) string { return "anyone" },
	}.Bind(b.store)
	c := set.Consumer("witness")
	c.Group, c.Inbox = durable, notingInbox{c.Inbox.(*inbox.Inbox[*sql.Tx]), l}
	return set
}

type notingInbox struct {
	*inbox.Inbox[*sql.Tx]
	ledger ledger
}

func (n notingInbox) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	return noting{n.Inbox, n.ledger}.Handle(ctx, m)
}

func (b business) application() application {
	return application{transact: func(ctx context.Context, f func(transaction) error) error {
		return b.store.Transact(ctx, func(tx *sql.Tx) error { return f(b.in(tx)) })
	}}
}

// unfinished returns about how many events have no finished job, and do not wait for other tenants.
func (b business) unfinished(ctx context.Context) (n int64, _ error) {
	err := b.application().transact(ctx, func(tx transaction) (err error) {
		n, err = tx.number(ctx, `SELECT coalesce(sum(n), 0) - (SELECT count(*) FROM chore)
			FROM entity WHERE entity <> $1`, sharedEntity)
		return err
	})
	return n, err
}

func (b business) HandleThingHappenedV1(
	ctx context.Context, w events.WitnessTx, e events.ThingHappenedV1,
) error {
	tx := b.in(w.Tx)
	if err := apply(ctx, tx, storedID(b.name, w.Message.ID), e.Entity); err != nil {
		return err
	}
	n, err := tx.number(ctx, `INSERT INTO handled (entity, n) VALUES ($1, $2)
		RETURNING place * 10 + (SELECT mark FROM tenant)`, e.Entity, e.N)
	if err == nil {
		_, err = w.EnqueueChoreWriteV1(ctx, events.ChoreWriteV1{N: n})
	}
	return err
}

func (b business) RunChoreWriteV1(
	ctx context.Context, tx events.ChoreWriteTx, a events.ChoreWriteV1,
) error {
	return b.in(tx.Tx).exec(ctx, `INSERT INTO chore (n) VALUES ($1)`, a.N)
}

func (b business) ThingCreate(
	ctx context.Context, tx events.ThingCreateTx, r events.ThingCreateRequest,
) (response events.ThingCreateResponse, err error) {
	p := producer{tx: b.in(tx.Tx)}
	if err := p.change(ctx, "requested", 1); err != nil {
		return response, err
	}
	response.N, err = p.tx.number(ctx,
		`INSERT INTO request (n) VALUES ($1) RETURNING n * 10 + (SELECT mark FROM tenant)`, r.N)
	return response, err
}

// tenantTx implements transaction.
type tenantTx struct {
	fileTx // for plain SQL
	b      business
}

func (b business) in(tx *sql.Tx) tenantTx { return tenantTx{fileTx{Tx: tx}, b} }

func (tx tenantTx) things(
	ctx context.Context, entity string, from, to int64,
) (all []uuid.UUID, _ error) {
	if entity != sharedEntity { // a key waits behind a failed store's messages with that key
		entity = tx.b.name + " " + entity
	}
	for n := from; n <= to; n++ {
		var options []outbox.EnqueueOption
		if tx.b.ids != nil {
			options = append(options, outbox.WithID(tx.b.ids.next()))
		}
		e := events.ThingHappenedV1{Entity: entity, N: n}
		id, err := tx.b.store.EnqueueThingHappenedV1(ctx, tx.Tx, e, options...)
		if err != nil {
			return nil, err
		}
		all = append(all, id)
	}
	return all, nil
}

func (tx tenantTx) stray(ctx context.Context, entity string) (uuid.UUID, error) {
	return tx.b.store.EnqueueStrayHappenedV1(ctx, tx.Tx, events.StrayHappenedV1{Entity: entity})
}
