package storesuite

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// KeyDatabase is a migrated, empty database without a table prefix, for [TestIdempotency].
type KeyDatabase[Tx any] struct {
	// NewStore returns a store with its own pool of 3 to 8 connections, as another process has.
	NewStore func() storage.Store
	DB       *sql.DB
	Exec     func(ctx context.Context, tx Tx, statement string) error
	// SingleWriter says that transactions which write run one at a time.
	SingleWriter bool
}

// TestIdempotency checks the contract of idempotent endpoints. It calls open once for each case.
func TestIdempotency[Tx any](t *testing.T, open func(*testing.T) KeyDatabase[Tx]) {
	cases := map[string]func(*keySuite[Tx]){
		"concurrent requests have one effect":      (*keySuite[Tx]).testConcurrent,
		"running request refuses duplicates":       (*keySuite[Tx]).testInFlight,
		"waiting duplicate takes over a failure":   (*keySuite[Tx]).testWait,
		"keys are per caller and endpoint":         (*keySuite[Tx]).testScopes,
		"failed handler leaves nothing":            (*keySuite[Tx]).testFailures,
		"stored error undoes writes":               (*keySuite[Tx]).testStoredError,
		"ended transaction stores no key":          (*keySuite[Tx]).testEnded,
		"disconnect does not cancel":               (*keySuite[Tx]).testDisconnect,
		"full pool does not delay replays":         (*keySuite[Tx]).testFullPool,
		"expired key is reused beside the sweep":   (*keySuite[Tx]).testExpiry,
		"expired keys are swept":                   (*keySuite[Tx]).testSweep,
		"dump has no personal data":                (*keySuite[Tx]).testDump,
		"errors have no personal data":             (*keySuite[Tx]).testCleanedErrors,
		"primary key holds without the lock":       (*keySuite[Tx]).testLostLock,
		"replay has stored headers and no cookies": (*keySuite[Tx]).testHeaders,
		"body read by other middleware":            (*keySuite[Tx]).testBodyReadEarlier,
		"re-encoded request is replayed":           (*keySuite[Tx]).testEncodings,
		"optional key":                             (*keySuite[Tx]).testOptionalKey,
		"outer headers are visible, not stored":    (*keySuite[Tx]).testOuterHeaders,
		"bad request stores nothing":               (*keySuite[Tx]).testBadRequests,
		"unstorable response rolls back":           (*keySuite[Tx]).testBadResponses,
		"releases replay each other's requests":    (*keySuite[Tx]).testReleases,
	}
	maps.Copy(cases, tenantKeyCases[Tx]())

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &keySuite[Tx]{T: t, KeyDatabase: open(t)}
			s.store, s.other = s.NewStore(), s.NewStore()
			s.endpoint = idempotency.Endpoint{
				Name: "charge.create", Errors: []*idempotency.Error{errCardDeclined, errCardBusy},
			}
			s.request = newKeyRequest()
			s.execute("CREATE TABLE key_effect (n integer)")
			test(s)
		})
	}
}

var (
	errCardDeclined = &idempotency.Error{Code: "declined", Status: 402, Store: true}
	errCardBusy     = &idempotency.Error{Code: "busy", Status: 429}
	unlogged        = idempotency.WithLogger(slog.New(slog.DiscardHandler))
)

type keySuite[Tx any] struct {
	*testing.T
	KeyDatabase[Tx]
	store, other storage.Store
	endpoint     idempotency.Endpoint
	request      idempotency.Request
}

func newKeyRequest() idempotency.Request {
	return idempotency.Request{
		Scope: "account-ann", Key: uuid.NewString(), Content: idempotency.JSON([]byte(`"secret"`)),
	}
}

func (s *keySuite[Tx]) write(ctx context.Context, tx Tx) error {
	return s.Exec(ctx, tx, "INSERT INTO key_effect (n) VALUES (1)")
}

// do sends a request whose handler writes a row, calls then, and returns a random response.
func (s *keySuite[Tx]) do(
	store storage.Store, r idempotency.Request, then func(context.Context, Tx) error,
) (idempotency.Result, error) {
	return idempotency.Do(s.contextFor(store), store, &s.endpoint, r,
		func(ctx context.Context, tx Tx) ([]byte, error) {
			err := s.write(ctx, tx)
			if err == nil && then != nil {
				err = then(ctx, tx)
			}
			return []byte(uuid.NewString()), err
		}, unlogged)
}

// expect sends the suite's request, and returns the response.
func (s *keySuite[Tx]) expect(store storage.Store, replayed bool, want error) string {
	s.Helper()
	got, err := s.do(store, s.request, nil)
	if !errors.Is(err, want) || got.Replayed != replayed {
		s.Errorf("got replayed %t and error %v, want %t and %v", got.Replayed, err, replayed, want)
	}
	return string(got.Body)
}

// hold starts r and returns while its handler runs. finish makes the handler return an error.
func (s *keySuite[Tx]) hold(r idempotency.Request) (finish func(error) error) {
	return s.holdOn(s.store, r)
}

// holdOn is hold for any store.
func (s *keySuite[Tx]) holdOn(
	store storage.Store, r idempotency.Request,
) (finish func(error) error) {
	started, result, done := make(chan struct{}), make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := s.do(store, r, func(context.Context, Tx) error {
			close(started)
			return <-result
		})
		done <- err
	}()
	s.Cleanup(func() { close(result) })
	select {
	case <-started:
	case err := <-done:
		s.Fatalf("the handler did not start: %v", err)
	}
	return func(err error) error { result <- err; return <-done }
}

// concurrently calls f n times, alternating between the two stores.
func (s *keySuite[Tx]) concurrently(n int, f func(storage.Store)) (wait func()) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f([]storage.Store{s.store, s.other}[i%2]) })
	}
	return wg.Wait
}

func (s *keySuite[Tx]) is(got, want error) {
	s.Helper()
	if !errors.Is(got, want) {
		s.Errorf("got error %v, want %v", got, want)
	}
}

func (s *keySuite[Tx]) execute(statement string) {
	s.Helper()
	_, err := s.DB.ExecContext(s.Context(), statement)
	s.is(err, nil)
}

func (s *keySuite[Tx]) rows(effects, keys int) {
	s.Helper()
	var e, k int
	s.is(s.DB.QueryRowContext(s.Context(),
		"SELECT (SELECT count(*) FROM key_effect), (SELECT count(*) FROM idempotency_key)",
	).Scan(&e, &k), nil)
	if e != effects || k != keys {
		s.Fatalf("got %d effects and %d keys, want %d and %d", e, k, effects, keys)
	}
}
