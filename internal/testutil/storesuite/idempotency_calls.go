package storesuite

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (s *keySuite[Tx]) sendDuplicate(store storage.Store) {
	if _, err := s.do(store, s.request, nil); err != nil {
		s.is(err, idempotency.ErrInFlight)
	}
}

func (s *keySuite[Tx]) testConcurrent() {
	s.concurrently(100, s.sendDuplicate)()
	s.rows(1, 1)
	s.execute("DELETE FROM key_effect") // a replay does not depend on business rows
	want := s.expect(s.store, true, nil)
	s.concurrently(100, func(store storage.Store) {
		if got := s.expect(store, true, nil); got != want {
			s.Errorf("got response %q, want %q", got, want)
		}
	})()
	s.rows(0, 1)
}

func (s *keySuite[Tx]) testInFlight() {
	finish := s.hold(s.request)
	s.expect(s.store, false, idempotency.ErrInFlight)
	if !s.SingleWriter {
		s.expect(s.other, false, idempotency.ErrInFlight)
	}
	s.is(finish(nil), nil)
	s.expect(s.other, true, nil)
	s.request.Content = idempotency.JSON([]byte(`"other"`))
	s.expect(s.other, false, idempotency.ErrMismatch)
	s.rows(1, 1)
}

func (s *keySuite[Tx]) testWait() {
	finish := s.hold(s.request)
	s.endpoint.Wait = 20 * time.Millisecond
	s.expect(s.store, false, idempotency.ErrInFlight)
	s.endpoint.Wait = time.Minute
	wait := s.concurrently(30, func(store storage.Store) {
		_, err := s.do(store, s.request, nil)
		s.is(err, nil)
	})
	// The waiters hold no connections.
	_, err := parts.Of(s.store).Keys.ReadKey(s.Context(), []byte{1})
	s.is(err, nil)
	s.is(finish(errCardBusy), errCardBusy)
	wait()
	s.rows(1, 1)
}

func (s *keySuite[Tx]) testScopes() {
	s.expect(s.store, false, nil)
	s.request.Scope = "account-bob"
	s.expect(s.store, false, nil)
	s.endpoint.Name = "refund.create"
	s.expect(s.store, false, nil)
	s.request.Scope = ""
	s.expect(s.store, false, idempotency.ErrScope)
	s.endpoint.Unscoped = true
	s.expect(s.store, false, nil)
	s.request.Scope, s.request.Key = "anyone", strings.ToUpper(s.request.Key)
	s.expect(s.store, true, nil)
	s.rows(4, 4)
}

func (s *keySuite[Tx]) testFailures() {
	for _, want := range []error{errors.New("broken"), errCardBusy, idempotency.ErrInFlight} {
		_, err := s.do(s.store, s.request, func(context.Context, Tx) error { return want })
		s.is(err, want)
	}
	_, err := s.do(s.store, s.request, func(context.Context, Tx) error { panic("secret") })
	if err == nil || strings.Contains(err.Error(), "secret") {
		s.Errorf("got %v, want an error without the panic's value", err)
	}
	s.endpoint.Timeout = 200 * time.Millisecond
	_, err = s.do(s.store, s.request,
		func(ctx context.Context, _ Tx) error { <-ctx.Done(); return nil })
	s.is(err, idempotency.ErrUnavailable)
	s.rows(0, 0)
	s.endpoint.Timeout, s.endpoint.Wait = 0, time.Minute
	s.expect(s.other, false, nil)
	s.rows(1, 1)
}

func (s *keySuite[Tx]) testStoredError() {
	s.addExpired(s.request.Key)
	_, err := s.do(s.store, s.request, func(ctx context.Context, tx Tx) error {
		return errors.Join(s.Exec(ctx, tx, "DELETE FROM absent"), errCardDeclined.WithDetail("no"))
	})
	s.is(err, errCardDeclined)
	s.expect(s.other, true, errCardDeclined)
	s.rows(0, 1)
}

func (s *keySuite[Tx]) testEnded() {
	for _, ending := range []string{"COMMIT", "ROLLBACK", "COMMIT; BEGIN", "ROLLBACK; BEGIN"} {
		for _, result := range []error{nil, errCardDeclined} {
			committed := false // a store may refuse COMMIT, and any statement after the end
			_, err := s.do(s.store, newKeyRequest(), func(ctx context.Context, tx Tx) error {
				s.is(s.Exec(ctx, tx, "DELETE FROM key_effect"), nil)
				for statement := range strings.SplitSeq(ending, ";") {
					if s.Exec(ctx, tx, statement) == nil && statement == "COMMIT" {
						committed = true
					}
				}
				return result
			})
			s.is(err, idempotency.ErrTxEnded)
			if committed { // the key may have committed too
				s.execute("DELETE FROM idempotency_key")
			}
			s.rows(0, 0)
		}
	}
}

func (s *keySuite[Tx]) testDisconnect() {
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	_, err := idempotency.Do(ctx, s.store, &s.endpoint, s.request,
		func(ctx context.Context, tx Tx) ([]byte, error) { cancel(); return nil, s.write(ctx, tx) })
	s.is(err, nil)
	s.expect(s.other, true, nil)
	s.rows(1, 1)
}

func (s *keySuite[Tx]) testFullPool() {
	s.endpoint.Timeout = time.Minute
	s.expect(s.store, false, nil)
	// Start handlers until one finds no room.
	release, results, running := make(chan struct{}), make(chan error, 10), 0
	for full := false; !full && running < cap(results); {
		ctx, cancel := context.WithTimeout(s.Context(), 500*time.Millisecond)
		started := make(chan struct{})
		go func() {
			defer cancel()
			_, err := idempotency.Do(ctx, s.store, &s.endpoint, newKeyRequest(),
				func(ctx context.Context, tx Tx) ([]byte, error) {
					close(started)
					<-release
					return nil, s.write(ctx, tx)
				})
			results <- err
		}()
		select {
		case <-started:
			running++
		case err := <-results:
			s.is(err, idempotency.ErrUnavailable)
			full = true
		}
	}
	s.expect(s.store, true, nil)
	close(release)
	for range running {
		s.is(<-results, nil)
	}
	s.rows(1+running, 1+running)
}

// unswept is a store that leaves expired keys alone.
type unswept struct{ *storetest.Store }

func (s unswept) Parts() storage.Parts { return s.ReplacedBy(s) }

func (unswept) SweepKeys(context.Context, int) (int, error) { return 0, nil }

func (s *keySuite[Tx]) addExpired(key string) {
	e := s.endpoint
	e.TTL = -time.Hour
	_, err := idempotency.Do(s.Context(), unswept{storetest.Of(s.store)}, &e,
		idempotency.Request{Scope: s.request.Scope, Key: key},
		func(context.Context, Tx) ([]byte, error) { return nil, nil })
	s.is(err, nil)
}

func (s *keySuite[Tx]) testExpiry() {
	for round := 1; round <= 10; round++ {
		s.request = newKeyRequest()
		s.addExpired(s.request.Key)
		wait := s.concurrently(4, s.sendDuplicate)
		_, err := idempotency.Sweep(s.Context(), s.other)
		s.is(err, nil)
		wait()
		s.rows(round, round)
	}
}

func (s *keySuite[Tx]) testSweep() {
	s.addExpired(newKeyRequest().Key)
	s.rows(0, 1)
	s.expect(s.other, false, nil) // without a relay
	s.rows(1, 1)
	for range 3 {
		s.addExpired(newKeyRequest().Key)
	}
	_, err := parts.Of(s.store).Keys.SweepKeys(s.Context(), 2)
	s.is(err, nil)
	s.rows(1, 2)
	_, err = parts.Of(s.store).Maintain(s.Context(), eventstore.MaintainParams{})
	s.is(err, nil)
	s.rows(1, 1)
	s.expect(s.store, true, nil)
}

func (s *keySuite[Tx]) testDump() {
	response := s.expect(s.store, false, nil)
	var c [6]string
	s.is(s.DB.QueryRow("SELECT * FROM idempotency_key").
		Scan(&c[0], &c[1], &c[2], &c[3], &c[4], &c[5]), nil)
	for _, secret := range []string{response, s.request.Key, s.request.Scope, "secret"} {
		if strings.Contains(strings.Join(c[:], ""), secret) {
			s.Errorf("the row contains %q", secret)
		}
	}
	s.execute("UPDATE idempotency_key SET response = fingerprint")
	if _, err := s.do(s.store, s.request, nil); err == nil {
		s.Error("a damaged response was accepted")
	}
	s.rows(1, 1)
}

// unlocked is a store whose claims miss a concurrent request.
type unlocked struct {
	*storetest.Store
}

func (u unlocked) Parts() storage.Parts { return u.ReplacedBy(u) }

func (u unlocked) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	id, run := p.ID, p.Run
	p.ID = make([]byte, len(id)) // lock and read another key, then insert this one
	p.Placeholder = nil
	p.Run = func(c keystore.Claim) error { copy(p.ID, id); return run(c) }
	return u.Store.ClaimKey(ctx, p)
}

func (s *keySuite[Tx]) testLostLock() {
	want := s.expect(s.store, false, nil)
	if got := s.expect(unlocked{storetest.Of(s.other)}, true, nil); got != want {
		s.Errorf("got response %q, want %q", got, want)
	}
	s.rows(1, 1)
}
