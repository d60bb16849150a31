//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
)

// tenant is one store, with its own ledger. It is the database of its own world.
type tenant struct {
	*world
	name, schema, url string
	mark              int64
	listed            bool
	db                *sql.DB
	answered          int64 // requests; it belongs to call until that returns
}

func (t *tenant) address(*world, string) string { return t.url }
func (t *tenant) application() string           { return onStores }
func (t *tenant) faults(*world) []fault         { return nil }

func (t *tenant) look(_ *world, f func(*sql.DB) error) error { return f(t.db) }

// connect replaces the test's own connections to the store.
func (t *tenant) connect(url string) {
	if t.url = url; t.schema != "" {
		url += "&search_path=" + t.schema
	}
	db, err := sql.Open("pgx", url)
	must(t.T, err)
	t.Cleanup(func() { _ = db.Close() })
	t.db = db
}

func (t *tenant) migrate() {
	script := fixtures.Schema("postgresql/databasesql") + tables + tenantTables +
		fmt.Sprintf("INSERT INTO tenant VALUES (%d)", t.mark)
	if t.schema != "" {
		script = "CREATE SCHEMA " + t.schema + ";" + script
	}
	_, err := t.db.ExecContext(t.Context(), script)
	must(t.T, err)
}

// signal creates a file that the replicas look for, and returns its path.
func (t *tenant) signal(file string) string {
	path := filepath.Join(string(t.ledger), file)
	must(t.T, os.WriteFile(path, nil, 0o600))
	return path
}

// expectProgress notes how far the tenant is. The returned function waits until its endpoints have
// served further requests, and later events have been published, consumed and worked on by jobs.
func (t *tenant) expectProgress(events int) (wait func()) {
	const requests, chores = `SELECT count(*) FROM request`, `SELECT count(*) FROM chore`
	served, committed := t.count(requests), t.count(`SELECT coalesce(sum(n), 0) FROM entity`)
	return func() {
		t.Helper()
		t.eventually(t.name+" serves requests", func() bool { return t.count(requests) > served+1 })
		t.eventually(t.name+" handles new events and runs their jobs",
			func() bool { return t.count(chores) >= committed+events })
	}
}

// call sends requests to random replicas until stop is closed, and each one until it has been
// answered twice. All tenants use the same bodies and idempotency keys.
func (t *tenant) call(stop <-chan struct{}, sockets []string) {
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", sockets[rand.IntN(len(sockets))])
		},
	}}
	for answers := 0; t.Context().Err() == nil; pause(t.Context(), 250*time.Millisecond) {
		if t.request(client, t.answered+1) {
			answers++
		}
		if answers < 2 {
			continue
		}
		t.answered, answers = t.answered+1, 0
		select {
		case <-stop:
			return
		default:
		}
	}
}

// request reports whether the request was answered.
func (t *tenant) request(client *http.Client, n int64) bool {
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+t.name+"/things",
		strings.NewReader(fmt.Sprintf(`{"n": %d}`, n)))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Idempotency-Key", fmt.Sprintf(`"0b6c1a5e-8d1f-4b0e-9c53-%012d"`, n))
	response, err := client.Do(r)
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	var got events.ThingCreateResponse
	switch status := response.StatusCode; {
	case status == http.StatusNotFound, status == http.StatusConflict, status >= 500:
		return false
	case json.NewDecoder(response.Body).Decode(&got) != nil:
		return false // the replica was killed
	case status != http.StatusOK, got.N != n*10+t.mark:
		t.Errorf("%s: request %d got status %d and %d, want %d", t.name, n, status, got.N,
			n*10+t.mark)
	}
	return true
}

// pending returns the number of the store's unfinished events, waiting messages and jobs.
func (t *tenant) pending() int {
	return t.count(`SELECT (SELECT count(*) FROM outbox) + (SELECT count(*) FROM inbox_hold) +
		(SELECT count(*) FROM job WHERE state NOT IN ('done', 'dead'))`)
}

// checkWork checks the order of effects, the jobs and the requests.
func (t *tenant) checkWork() {
	for problem, query := range map[string]string{
		"events were not applied directly after their predecessors": `SELECT count(*) FROM (
			SELECT n - lag(n, 1, 0::bigint) OVER (PARTITION BY entity ORDER BY place) AS step
			FROM handled) AS steps WHERE step <> 1`,
		"jobs were lost": `SELECT count(*) FROM (
			SELECT place * 10 + mark FROM handled, tenant EXCEPT ALL SELECT n FROM chore) AS lost`,
		"jobs wrote twice, or were another tenant's": `SELECT count(*) FROM (
			SELECT n FROM chore EXCEPT ALL SELECT place * 10 + mark FROM handled, tenant) AS extra`,
		"requests were answered and lost": fmt.Sprintf(`SELECT count(*) FROM (
			SELECT generate_series(1, %d) EXCEPT ALL SELECT n FROM request) AS lost`, t.answered),
		"requests were applied twice, or were another tenant's": fmt.Sprintf(`SELECT count(*) FROM (
			SELECT n FROM request EXCEPT ALL SELECT generate_series(1, %d)) AS extra`, t.answered),
	} {
		if n := t.count(query); n > 0 {
			t.Errorf("%s: %d %s", t.name, n, problem)
		}
	}
}

// storeMessages is the part of a broker's messages that one store published.
type storeMessages struct {
	broker
	store string
	all   []message
}

func (b storeMessages) messages(*world) (own []message) {
	for _, m := range b.all {
		if m.store == b.store {
			m.id = storedID(b.store, m.id)
			own = append(own, m)
		}
	}
	return own
}
