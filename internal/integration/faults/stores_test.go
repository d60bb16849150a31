//go:build unix && servers

package faults_test

import (
	"bytes"
	"database/sql"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
)

var tenantNames = []string{"eu", "us", "acme", "globex", "initech"}

// TestServersFaultsOnSeveralStores runs three replicas on the stores of three PostgreSQL servers,
// which share a topic of Apache Kafka. The flag -events raises the load.
func TestServersFaultsOnSeveralStores(t *testing.T) {
	f := newFleet(t)
	eu, us := f.addTenant("eu", "", f.newDatabase(0)), f.addTenant("us", "", f.newDatabase(2))
	shared := f.newDatabase(1)
	acme, globex := f.addTenant("acme", "acme", shared), f.addTenant("globex", "globex", shared)
	for _, tenant := range f.tenants {
		tenant.migrate()
		f.list(tenant, true)
	}
	initech := f.addTenant("initech", "initech", f.newDatabase(0))
	f.start()
	f.progress("the start", eu, us, acme, globex)

	f.list(initech, true)
	f.awaitLog(initech, "the store is unmigrated")
	initech.migrate()
	f.progress("adding a store", f.tenants...)

	open := f.accumulate(acme)
	restart := f.killServer(1, shared)
	open()
	f.progress("killing a server", eu, us, initech)
	f.processes[0].kill(t)
	f.processes[0].start(t)
	f.progress("killing a replica while the server is down", eu, us, initech)
	restart()
	acme.connect(shared)
	globex.connect(shared)
	f.progress("restarting the server", f.tenants...)

	f.move(acme, f.newDatabase(2))
	f.progress("moving a tenant", f.tenants...)
	f.terminate(f.processes[1])
	f.processes[2].kill(t)
	f.processes[1].start(t)
	f.progress("stopping one replica and killing another", f.tenants...)
	f.processes[2].start(t)
	f.progress("restarting the replica", f.tenants...)

	f.settle()
	f.check()
}

// fleet is an installation with several stores.
type fleet struct {
	*world
	servers  []*postgresenv.Server
	tenants  []*tenant
	stopLoad func()
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{world: newWorld(t, 0)}
	cluster := apachekafka.New(t, 1)
	must(t, cluster.CreateTopic(t.Context(), kafkaTopic, 6))
	f.broker = apacheBroker{cluster}
	for range 3 {
		f.servers = append(f.servers, postgresenv.StartPrivate(t, postgresenv.Config{
			Settings: map[string]string{"synchronous_commit": "on", "shared_buffers": "32MB"},
		}))
	}
	return f
}

// newDatabase returns the URL of an empty database.
func (f *fleet) newDatabase(server int) string {
	db, err := f.servers[server].CreateDatabase(f.Context())
	must(f.T, err)
	return db.URL
}

// addTenant returns a tenant that is neither migrated nor listed.
func (f *fleet) addTenant(name, schema, url string) *tenant {
	t := &tenant{name: name, schema: schema, mark: int64(len(f.tenants) + 1)}
	t.world = &world{T: f.T, ledger: f.ledger.of(name), database: t, broker: f.broker}
	must(f.T, os.Mkdir(string(t.ledger), 0o700))
	t.connect(url)
	f.tenants = append(f.tenants, t)
	return t
}

func (f *fleet) listFile() string { return filepath.Join(f.dir, "stores") }

// list adds a tenant to the list of stores, or removes it.
func (f *fleet) list(changed *tenant, listed bool) {
	changed.listed = listed
	var text bytes.Buffer
	for _, t := range f.tenants {
		if t.listed {
			fmt.Fprintf(&text, "%s=%s\n", strings.TrimSuffix(t.name+":"+t.schema, ":"), t.url)
		}
	}
	must(f.T, os.WriteFile(f.listFile()+".new", text.Bytes(), 0o600))
	must(f.T, os.Rename(f.listFile()+".new", f.listFile()))
}

// start starts the replicas, and a client for each tenant.
func (f *fleet) start() {
	f.database = f.tenants[0] // for the report of a timeout
	longestPause := "1500ms"
	if *goal > 0 {
		longestPause = "50ms"
	}
	var sockets []string
	for n := range 3 {
		name := fmt.Sprint("replica-", n)
		sockets = append(sockets, filepath.Join(f.dir, name))
		p := &process{
			name: name, role: "replica", app: onStores, log: sockets[n] + ".log",
			env: []string{
				"OUTBOXGEN_STORES_FILE=" + f.listFile(), envLedger + "=" + f.dir,
				envBroker + "=" + f.broker.address(f.world, name), envSocket + "=" + sockets[n],
				envPause + "=" + longestPause,
			},
		}
		p.start(f.T)
		f.Cleanup(func() { _ = p.cmd.Process.Kill(); <-p.ended })
		f.processes = append(f.processes, p)
	}
	var calling sync.WaitGroup
	f.Cleanup(calling.Wait)
	stop := make(chan struct{})
	for _, t := range f.tenants {
		calling.Go(func() { t.call(stop, sockets) })
	}
	f.stopLoad = func() {
		for _, t := range f.tenants {
			t.signal(quietFile)
		}
		close(stop)
		calling.Wait()
	}
}

// progress waits until every role has done new work for each of the tenants.
func (f *fleet) progress(after string, tenants ...*tenant) {
	f.Helper()
	began := time.Now()
	var waits []func()
	for _, t := range tenants {
		waits = append(waits, t.expectProgress(max(5, *goal/80)))
	}
	for _, wait := range waits {
		wait()
	}
	f.Logf("%6.2fs progress after %s (%v)", time.Since(f.began).Seconds(), after,
		time.Since(began).Round(time.Millisecond))
}

// awaitLog waits until every replica has logged a message about a store.
func (f *fleet) awaitLog(t *tenant, message string) {
	f.Helper()
	for _, p := range f.processes {
		f.eventually(p.name+" logs "+message, func() bool {
			log, err := os.ReadFile(p.log)
			must(f.T, err)
			return bytes.Contains(log, []byte(message+" store="+t.name))
		})
	}
}

// accumulate returns once the topic has unhandled messages for a tenant. Consumers leave them there
// until open is called.
func (f *fleet) accumulate(t *tenant) (open func()) {
	gate := t.signal(gateFile)
	t.eventually("messages wait for "+t.name, func() bool {
		return t.count(`SELECT (SELECT sum(n) FROM entity) - (SELECT count(*) FROM effect) -
			(SELECT count(*) FROM outbox)`) >= 15
	})
	return func() { must(f.T, os.Remove(gate)) }
}

// killServer sends SIGKILL to a server. Until restart is called, its address accepts connections
// and never answers, which also keeps other processes from taking the port.
func (f *fleet) killServer(n int, database string) (restart func()) {
	var pid int
	f.query(database, `SELECT split_part(pg_read_file('postmaster.pid'), E'\n', 1)::int`, &pid)
	must(f.T, syscall.Kill(pid, syscall.SIGKILL))
	address, err := url.Parse(database)
	must(f.T, err)
	var silent net.Listener
	f.eventually("the server's port is free", func() bool {
		silent, err = net.Listen("tcp", address.Host)
		return err == nil
	})
	f.Cleanup(func() { _ = silent.Close() })
	return func() {
		must(f.T, silent.Close())
		// It refuses to start while one of its former sessions is running.
		f.eventually("the server starts",
			func() bool { return f.servers[n].Restart(f.Context()) == nil })
	}
}

func (f *fleet) query(database, query string, result any) {
	f.Helper()
	db, err := sql.Open("pgx", database)
	must(f.T, err)
	defer func() { _ = db.Close() }()
	must(f.T, db.QueryRowContext(f.Context(), query).Scan(result))
}

// move follows docs/operations/scaling.md. The copy has pending events, whose transaction ids lie
// in the future of the new server.
func (f *fleet) move(t *tenant, to string) {
	f.list(t, false)
	f.awaitLog(t, "closed a store")
	var target int64
	f.query(to, `SELECT txid_current()`, &target)
	_, err := t.db.ExecContext(f.Context(), fmt.Sprintf(`DO $$ BEGIN
		WHILE txid_current() < %d LOOP SET LOCAL synchronous_commit = off; COMMIT; END LOOP;
	END $$`, target+20_000))
	must(f.T, err)
	outside := business{name: t.name, store: events.NewStore(t.db)}.application()
	for before := t.ledger.count(committed); t.ledger.count(committed) < before+10; {
		must(f.T, new(producer).work(f.Context(), outside, t.ledger))
	}
	var bin string
	f.query(to, `SELECT setting FROM pg_config WHERE name = 'BINDIR'`, &bin)
	archive := filepath.Join(f.dir, t.name+".dump")
	for _, command := range [][]string{
		{"pg_dump", "--format=custom", "--schema", t.schema, "--file", archive, t.url},
		{"pg_restore", "--exit-on-error", "--dbname", to, archive},
	} {
		cmd := exec.CommandContext(f.Context(), filepath.Join(bin, command[0]), command[1:]...)
		if output, err := cmd.CombinedOutput(); err != nil {
			f.Fatalf("%s: %v\n%s", command[0], err, output)
		}
	}
	t.connect(to)
	f.list(t, true)
}

func (f *fleet) terminate(p *process) {
	f.Helper()
	must(f.T, p.cmd.Process.Signal(syscall.SIGTERM))
	p.await(f.T)
	p.stop(f.T) // checks the exit status
}

// settle ends the load, waits until all work is done, and stops the replicas.
func (f *fleet) settle() {
	f.stopLoad()
	for _, p := range f.processes {
		f.eventually(p.name+" has stopped producing", func() bool {
			return !slices.ContainsFunc(f.tenants,
				func(t *tenant) bool { return !t.ledger.has(quietFile + p.name) })
		})
	}
	busy := func(t *tenant) bool { return t.pending() > 0 }
	f.eventually("all work is done", func() bool {
		// Work that leaves a store meanwhile adds a message.
		before, settled := f.broker.(apacheBroker).totals(f.world)
		idle := !slices.ContainsFunc(f.tenants, busy)
		after, _ := f.broker.(apacheBroker).totals(f.world)
		return idle && before == settled && after == settled
	})
	for _, p := range f.processes {
		p.stop(f.T)
	}
	f.checkLogs()
}

// check runs the suite's checks on each tenant, and compares the tenants' ids.
func (f *fleet) check() {
	all := f.broker.messages(f.world)
	publishers, enqueuers, equal := map[uuid.UUID]string{}, map[uuid.UUID]string{}, 0
	for _, m := range all {
		if other, ok := publishers[m.id]; ok && other != m.store {
			f.Fatalf("%s and %s both published the id %s", other, m.store, m.id)
		} else if !slices.Contains(tenantNames, m.store) {
			f.Fatalf("message %s names the store %q", m.id, m.store)
		}
		stored := storedID(m.store, m.id)
		if other, ok := enqueuers[stored]; ok && other != m.store {
			equal++
		}
		publishers[m.id], enqueuers[stored] = m.store, m.store
	}
	if f.Logf("%d events had the id of another tenant's", equal); equal == 0 {
		f.Error("the tenants derived no equal ids")
	}
	for _, t := range f.tenants {
		f.Logf("%s answered %d requests", t.name, t.answered)
		t.broker = storeMessages{f.broker, t.name, all}
		t.check()
		t.checkWork()
	}
}
