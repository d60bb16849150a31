package sqlstore

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// The design notes of package idempotency explain a key's two ids.

// sharedIDTries limits the tries for a shared id whose holder has not announced itself. They span
// up to a second. Another tenant announces itself within two round trips, so a holder that outlasts
// the tries does not separate tenants, and may be running the same request.
const sharedIDTries = 10

var errIDTaken = errors.New("another transaction has locked the key")

// claimOutcome says how a try to claim a tenant's key has ended.
type claimOutcome int

const (
	claimEnded    claimOutcome = iota // ClaimParams.Run was called, or a statement failed
	ownIDTaken                        // by a request of the same tenant
	sharedIDTaken                     // by a request whose tenant is unknown
)

// claimForTenant is ClaimKey for a key with a shared id.
func (s keys) claimForTenant(ctx context.Context, p keystore.ClaimParams) error {
	var outcome claimOutcome
	for try := 0; ; try++ {
		if try > 0 || s.engine.HandlerMayQueue() {
			replay, hasCopy, err := s.readForTenant(ctx, p)
			switch {
			case err != nil:
				return err
			case replay.Live, outcome == ownIDTaken:
				return p.Run(keystore.Claim{Record: replay})
			case hasCopy: // no replica runs a request under an id that has a live row
				return s.engine.ClaimKey(ctx, p)
			case try == sharedIDTries:
				return p.Run(keystore.Claim{})
			}
		}

		if try > 0 {
			delay := waits.Backoff(try, 10*time.Millisecond, 200*time.Millisecond)
			if !waits.Sleep(ctx, delay) {
				return ctx.Err()
			}
		}

		var err error
		if outcome, err = s.claimBothIDs(ctx, p); outcome == claimEnded {
			return err
		}
	}
}

// readForTenant returns the record that answers a tenant's request, if there is one. Otherwise it
// reports whether the shared id has a live copy. It takes no lock.
func (s keys) readForTenant(
	ctx context.Context, p keystore.ClaimParams,
) (replay keystore.Record, hasCopy bool, _ error) {
	own, err := s.engine.ReadKeyForReplay(ctx, p.ID)
	if err != nil || own.Live {
		return own, false, err
	}

	shared, err := s.engine.ReadKeyForReplay(ctx, p.SharedID)
	if shared.AnswersEveryTenant() {
		return shared, false, err
	}
	return keystore.Record{}, shared.Live, err
}

// claimBothIDs claims the tenant's own id and then the shared id, in one transaction.
func (s keys) claimBothIDs(
	ctx context.Context, p keystore.ClaimParams,
) (outcome claimOutcome, _ error) {
	run := p.Run
	p.Run = func(own keystore.Claim) error {
		if own.Live {
			return run(own)
		}
		if !own.Locked {
			outcome = ownIDTaken
			return errIDTaken
		}

		claim, err := addSharedID(own)
		if err == errIDTaken {
			outcome = sharedIDTaken
		}
		if err != nil {
			return s.failed("lock the key", err)
		}
		return run(claim)
	}

	err := s.engine.ClaimKey(ctx, p)
	return outcome, err
}

// addSharedID returns the claim with which a request continues once it has locked its own id, and
// found no live row. It returns errIDTaken if the same request may be running under the shared id.
func addSharedID(own keystore.Claim) (keystore.Claim, error) {
	shared, err := own.ClaimCopy()
	if err != nil {
		return own, err
	}

	if !shared.Locked {
		isAnotherTenant, err := shared.IsAnnounced()
		if err == nil && !isAnotherTenant {
			err = errIDTaken
		}
		return own, err
	}
	if shared.AnswersEveryTenant() {
		return keystore.Claim{Record: shared.Record}, nil
	}

	// Other tenants do not read the row after an announcement, so it must follow the check above.
	if err := shared.Announce(); err != nil || shared.Live {
		return own, err
	}
	return withCopy(own, shared)
}

// withCopy returns a claim that also stores its record under the shared id, which has no live row.
func withCopy(own keystore.Claim, shared keystore.CopyClaim) (keystore.Claim, error) {
	makeRoom := func() error {
		if shared.Fingerprint == nil {
			return nil
		}
		return shared.DeleteExpired()
	}

	both := own
	both.Undo = func() error {
		if err := own.Undo(); err != nil {
			return err
		}
		return makeRoom() // Undo has restored the expired row
	}
	// The copy comes first, so that it expires first. Otherwise it could keep the next request with
	// the same key from storing a copy.
	both.Insert = func(r keystore.Record) (bool, error) {
		copied := r
		copied.IsCopy = true
		if inserted, err := shared.Insert(copied); !inserted || err != nil {
			return false, err
		}
		return own.Insert(r)
	}
	return both, makeRoom()
}
