package storesuite

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// tenantKeyCases returns the cases for a catalogue with a scope, at the default isolation level and
// at the strictest. The suite's own stores have no scope, so they lock, read and write a key as a
// replica of 0.9 does.
func tenantKeyCases[Tx any]() map[string]func(*keySuite[Tx]) {
	cases := map[string]func(*keySuite[Tx]){}
	for name, test := range map[string]func(*keySuite[Tx]){
		"tenant gets its own response":            (*keySuite[Tx]).testTenants,
		"tenant does not wait for another":        (*keySuite[Tx]).testTenantsInFlight,
		"concurrent tenants have one effect each": (*keySuite[Tx]).testConcurrentTenants,
		"tenant's key outlives another's":         (*keySuite[Tx]).testTenantExpiry,
		"row of 0.9 answers every tenant":         (*keySuite[Tx]).testRowWithoutTenant,
		"0.9 replays a tenant's request":          (*keySuite[Tx]).testCopy,
		"0.9 and a tenant exclude each other":     (*keySuite[Tx]).testReleasesInFlight,
		"concurrent releases have one effect":     (*keySuite[Tx]).testConcurrentReleases,
		"stored error keeps the shared id locked": (*keySuite[Tx]).testCopyOfError,
		"handler's commit also commits the copy":  (*keySuite[Tx]).testCopyOfCommit,
	} {
		cases[name] = test
		cases[name+" when serialisable"] = func(s *keySuite[Tx]) {
			s.endpoint.Isolation = handlertx.Serializable
			test(s)
		}
	}
	return cases
}

// tenantStore is a store of a catalogue with a scope. The suite sends it one tenant's requests.
type tenantStore struct {
	*parts.Store
	tenant string
}

func asTenant(tenant string, store storage.Store) tenantStore {
	scoped := *parts.Of(store)
	scoped.Scope = outbox.Scope{Header: "tenant"}
	return tenantStore{&scoped, tenant}
}

// contextFor returns the context of a request to a store.
func (s *keySuite[Tx]) contextFor(store storage.Store) context.Context {
	if scoped, ok := store.(tenantStore); ok && scoped.tenant != "" {
		return outbox.ContextWithHeader(s.Context(), "tenant", scoped.tenant)
	}
	return s.Context()
}

func (s *keySuite[Tx]) expectReplay(store storage.Store, want string) {
	s.Helper()
	if got := s.expect(store, true, nil); got != want {
		s.Errorf("got response %q, want %q", got, want)
	}
}

// expireKeys makes the rows that meet a condition expire.
func (s *keySuite[Tx]) expireKeys(condition string) {
	s.Helper()
	past := "'2001-01-01'"
	var sample any
	s.is(s.DB.QueryRow("SELECT expires_at FROM idempotency_key").Scan(&sample), nil)
	if _, isTime := sample.(time.Time); !isTime {
		past = "1"
	}
	s.execute("UPDATE idempotency_key SET expires_at = " + past + " WHERE " + condition)
}

func (s *keySuite[Tx]) testTenants() {
	for _, s.endpoint.Unscoped = range []bool{false, true} {
		s.request = newKeyRequest()
		responses := map[string]string{}
		for _, tenant := range []string{"north", "south", ""} {
			responses[tenant] = s.expect(asTenant(tenant, s.store), false, nil)
		}
		for tenant, want := range responses {
			s.expectReplay(asTenant(tenant, s.other), want)
		}

		s.request.Content = idempotency.JSON([]byte(`"other"`))
		s.expect(asTenant("west", s.store), false, nil)
		s.expect(asTenant("south", s.store), false, idempotency.ErrMismatch)
	}

	if _, err := s.do(asTenant("north ", s.store), s.request, nil); err == nil {
		s.Error("got no error for a tenant that no event or job could carry")
	}
	s.rows(8, 8+2) // each of the two keys has one copy
}

func (s *keySuite[Tx]) testTenantsInFlight() {
	if s.SingleWriter { // every request waits for the one before it
		return
	}

	// A store with a small pool runs one handler at a time, so each running request has its own.
	northsStore, southsStore := s.NewStore(), s.NewStore()
	for _, result := range []error{nil, errCardBusy} {
		s.request = newKeyRequest()
		finishNorth := s.holdOn(asTenant("north", northsStore), s.request)
		west := s.expect(asTenant("west", s.store), false, nil)
		finishSouth := s.holdOn(asTenant("south", southsStore), s.request)
		s.expect(asTenant("north", s.other), false, idempotency.ErrInFlight)

		// If north fails, the shared id is free again, but south's request is still running.
		s.is(finishNorth(result), result)
		s.expect(asTenant("south", southsStore), false, idempotency.ErrInFlight)
		s.expect(asTenant("south", s.other), false, idempotency.ErrInFlight)
		s.is(finishSouth(nil), nil)

		s.expect(asTenant("south", s.store), true, nil)
		s.expectReplay(asTenant("west", s.other), west)
		s.expect(asTenant("north", s.other), result == nil, nil)
	}
	s.rows(6, 6+2)
}

func (s *keySuite[Tx]) testConcurrentTenants() {
	const tenants, rounds = 6, 5
	for range rounds {
		s.request = newKeyRequest()
		var wg sync.WaitGroup
		for i := range tenants {
			store := asTenant(fmt.Sprint(i), []storage.Store{s.store, s.other}[i%2])
			wg.Go(func() { s.expect(store, false, nil) })
		}
		wg.Wait()
	}
	s.rows(tenants*rounds, (tenants+1)*rounds)
}

func (s *keySuite[Tx]) testTenantExpiry() {
	s.expect(asTenant("north", s.store), false, nil)
	south := s.expect(asTenant("south", s.store), false, nil)
	s.expireKeys("is_copy")
	s.expectReplay(asTenant("south", s.other), south)

	// The next tenant's copy replaces the expired one.
	west := s.expect(asTenant("west", s.store), false, nil)
	s.expectReplay(s.other, west)
	s.expectReplay(asTenant("south", s.other), south)

	s.expireKeys("is_copy")
	_, err := idempotency.Sweep(s.Context(), s.store)
	s.is(err, nil)
	s.expectReplay(asTenant("south", s.other), south)
	s.rows(3, 3)
}

func (s *keySuite[Tx]) testRowWithoutTenant() {
	// The replica of 0.9 replaces an expired copy, which must not leave its mark on the new row.
	s.expect(asTenant("north", s.store), false, nil)
	s.expireKeys("true")
	want := s.expect(s.store, false, nil)

	s.concurrently(20, func(store storage.Store) {
		for _, tenant := range []string{"north", "south", ""} {
			s.expectReplay(asTenant(tenant, store), want)
		}
	})()

	s.expireKeys("true")
	s.expect(asTenant("north", s.store), false, nil)
	s.expect(asTenant("south", s.store), false, nil)
	s.rows(4, 3)
}

func (s *keySuite[Tx]) testCopy() {
	for range 2 { // the second request finds expired rows
		want := s.expect(asTenant("north", s.store), false, nil)
		s.expectReplay(s.other, want)
		s.expireKeys("true")
	}
	s.rows(2, 2)
}

func (s *keySuite[Tx]) testReleasesInFlight() {
	for _, stores := range [][2]storage.Store{
		{s.store, asTenant("north", s.other)},
		{asTenant("north", s.store), s.other},
	} {
		s.request = newKeyRequest()
		finish := s.holdOn(stores[0], s.request)
		if !s.SingleWriter {
			s.expect(stores[1], false, idempotency.ErrInFlight)
		}
		s.is(finish(nil), nil)
		s.expect(stores[1], true, nil)
	}
	s.rows(2, 3)
}

func (s *keySuite[Tx]) testConcurrentReleases() {
	const rounds = 10
	for range rounds {
		s.request = newKeyRequest()
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() { s.sendDuplicate(s.store) })
			wg.Go(func() { s.sendDuplicate(asTenant("north", s.other)) })
		}
		wg.Wait()
		s.expectReplay(asTenant("north", s.other), s.expect(s.store, true, nil))
	}

	var effects int
	s.is(s.DB.QueryRow("SELECT count(*) FROM key_effect").Scan(&effects), nil)
	if effects != rounds {
		s.Errorf("got %d effects, want %d", effects, rounds)
	}
}

// watchedUndo is a store that calls a function after it has undone a handler's writes.
type watchedUndo struct {
	*storetest.Store
	afterUndo func()
}

func (w watchedUndo) Parts() storage.Parts { return w.ReplacedBy(w) }

func (w watchedUndo) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	run := p.Run
	p.Run = func(c keystore.Claim) error {
		undo := c.Undo
		c.Undo = func() error {
			defer w.afterUndo()
			return undo()
		}
		return run(c)
	}
	return w.Store.ClaimKey(ctx, p)
}

func (s *keySuite[Tx]) testCopyOfError() {
	north := asTenant("north", watchedUndo{storetest.Of(s.store), func() {
		if !s.SingleWriter {
			s.expect(s.other, false, idempotency.ErrInFlight)
		}
	}})
	for range 2 { // the second request finds expired rows
		_, err := s.do(north, s.request, func(context.Context, Tx) error { return errCardDeclined })
		s.is(err, errCardDeclined)
		s.expect(asTenant("north", s.other), true, errCardDeclined)
		s.expect(s.other, true, errCardDeclined)
		s.rows(0, 2)
		s.expireKeys("true")
	}
}

func (s *keySuite[Tx]) testCopyOfCommit() {
	committed := false // a store may refuse COMMIT
	_, err := s.do(asTenant("north", s.store), s.request, func(ctx context.Context, tx Tx) error {
		committed = s.Exec(ctx, tx, "COMMIT") == nil
		return nil
	})
	s.is(err, idempotency.ErrTxEnded)

	if committed {
		s.expect(asTenant("north", s.other), true, idempotency.ErrTxEnded)
		s.expect(s.other, true, idempotency.ErrTxEnded)
	}
	s.expect(asTenant("south", s.other), false, nil)
}
