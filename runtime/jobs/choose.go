package jobs

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// These limits keep a claim short while it works through a backlog, because the next job of any
// other key has to wait for that claim.
const (
	backlogPage = 128  // due jobs read from one position
	maxKeyReads = 32   // statements that search the keys
	maxKeyRows  = 1000 // jobs after which that search pauses
)

// cursors are the positions from which the claims of one priority continue.
type cursors struct {
	after jobstore.Position // in the order of due jobs

	// These are set only while the jobs that follow after are a backlog that waits for its keys.
	ahead   jobstore.Position // beyond the backlog
	key     string            // in the order of keys
	keyless jobstore.Position // within the backlog
}

// choice selects the jobs of one claim, under the queue's lock.
type choice struct {
	cursors
	s     jobstore.Statements
	claim jobstore.Claim
	found []jobstore.Candidate // locked
	seen  map[int64]bool       // the seqs in found

	hasKeyless bool // some of the queue's types of job have no key
}

// choose returns the earliest candidates that may start, and those that it has blocked because they
// must wait for their key. Blocking a long backlog takes many claims, so each of them also looks
// beyond the backlog.
func (c *choice) choose(ctx context.Context) (seqs []int64, blocked []jobstore.Ref, err error) {
	c.seen = map[int64]bool{}
	key, err := c.readOn(ctx, &c.after)
	if key == "" {
		c.cursors = cursors{after: c.after}
	} else {
		err = c.readBeyond(ctx, key)
	}
	if err != nil {
		return nil, nil, err
	}
	c.blockSuccessors()
	var waiting []jobstore.Ref
	slices.SortStableFunc(c.found,
		func(a, b jobstore.Candidate) int { return a.DueAt.Compare(b.DueAt) })
	for _, j := range c.found {
		if j.Blocked {
			waiting = append(waiting, j.Ref)
		} else if len(seqs) < c.claim.Limit {
			seqs = append(seqs, j.Seq)
		}
	}
	// An earlier job that was replayed or committed late may itself be blocked by one of these.
	if waiting, err = releaseHeads(ctx, c.s, c.claim.Queue, waiting); err != nil {
		return nil, nil, err
	}
	moved, err := move(ctx, c.s, waiting, jobstore.Move{From: jobstore.Ready, To: jobstore.Blocked})
	if len(moved) == 0 {
		return seqs, nil, err
	}
	return seqs, waiting, err
}

// blockSuccessors marks the candidates that follow another candidate in their key. Two of them can
// both seem to be first, if the earlier job was replayed or committed between the claim's reads.
func (c *choice) blockSuccessors() {
	byKey := map[string][]jobstore.Ref{}
	for _, j := range c.found {
		if j.Key != "" {
			byKey[j.Key] = append(byKey[j.Key], j.Ref)
		}
	}
	for i, j := range c.found {
		precedes := func(other jobstore.Ref) bool {
			return other.Seq < j.Seq && ordering.Overlap(other.KeyTenant, j.KeyTenant)
		}
		c.found[i].Blocked = j.Blocked || slices.ContainsFunc(byKey[j.Key], precedes)
	}
}

// readOn reads enough candidates from a cursor to fill the claim, and moves the cursor past those
// at the front that must wait. If it gives up in a backlog, it returns a key of that backlog.
func (c *choice) readOn(ctx context.Context, cursor *jobstore.Position) (key string, _ error) {
	from, wanted := *cursor, c.claim.Limit
	for _, limit := range []int{wanted, wanted + backlogPage} {
		page, err := c.read(ctx, from, limit)
		startable := 0
		for _, j := range page {
			if !j.Blocked {
				startable++
				continue
			}
			key = j.Key
			if startable == 0 {
				advance(cursor, jobstore.Position{At: j.DueAt, Seq: j.Seq})
			}
		}
		if err != nil || len(page) < limit || startable >= wanted {
			return "", err
		}
	}
	return key, nil
}

// read locks and records the candidates after a position.
func (c *choice) read(
	ctx context.Context, after jobstore.Position, limit int,
) ([]jobstore.Candidate, error) {
	claim := c.claim
	claim.After, claim.Limit = after, limit
	page, err := c.s.Candidates(ctx, claim)
	for _, j := range page {
		if !c.seen[j.Seq] {
			c.seen[j.Seq] = true
			c.found = append(c.found, j)
		}
	}
	return page, err
}

// readBeyond finds candidates that a key's backlog hides. Jumping to the end of the backlog finds
// all later jobs, with or without a key. Two searches find those within the backlog.
func (c *choice) readBeyond(ctx context.Context, key string) (err error) {
	if compare(c.ahead, c.after) <= 0 {
		err = c.jump(ctx, key)
	}
	if err != nil {
		return err
	}
	key, err = c.readOn(ctx, &c.ahead)
	if key != "" {
		err = c.jump(ctx, key)
	}
	if err == nil && c.hasKeyless {
		err = c.readKeyless(ctx)
	}
	if err != nil {
		return err
	}
	return c.readByKey(ctx)
}

// readKeyless reads the jobs without a key in the next part of the backlog. No index lists those
// jobs, but passing over a job is much cheaper than blocking it.
func (c *choice) readKeyless(ctx context.Context) error {
	advance(&c.keyless, c.after)
	claim := c.claim
	claim.After = c.keyless
	page, err := c.s.Seeker().Keyless(ctx, claim)
	if len(page) == 0 {
		c.keyless = jobstore.Position{} // the next claim starts again, to find late commits
	}
	found := 0
	for i := 0; i < len(page) && found < claim.Limit && err == nil; i++ {
		j := page[i]
		at := jobstore.Position{At: j.DueAt, Seq: j.Seq}
		if j.Key == "" && !c.seen[j.Seq] {
			_, err = c.read(ctx, before(at), 1)
		}
		if j.Key == "" && c.seen[j.Seq] {
			found++
		} else if found == 0 { // the claim may have no room for a candidate, so the cursor stays
			c.keyless = at
		}
	}
	return err
}

// jump moves c.ahead to the end of a key's backlog.
func (c *choice) jump(ctx context.Context, key string) error {
	end, err := c.s.Seeker().LastReady(ctx, c.claim.Queue, key)
	advance(&c.ahead, end)
	advance(&c.ahead, c.after)
	return err
}

// readByKey reads the earliest jobs that are first in the next keys.
func (c *choice) readByKey(ctx context.Context) error {
	seqs, err := c.firstOfNextKeys(ctx)
	if len(seqs) == 0 {
		return err
	}
	found, err := c.s.Seeker().Startable(ctx, c.claim, seqs)
	slices.SortFunc(found, compare)
	for _, at := range found[:min(len(found), c.claim.Limit, maxKeyReads)] {
		// Reading a second job blocks the key's successor, which then queues behind other keys.
		if _, err := c.read(ctx, before(at), 2); err != nil {
			return err
		}
	}
	return err
}

// firstOfNextKeys returns the first ready jobs of the keys after c.key, and advances c.key. Each
// statement skips the rest of its last key, so the length of a backlog does not matter.
func (c *choice) firstOfNextKeys(ctx context.Context) (seqs []int64, _ error) {
	for reads, rows, limit := 0, 0, 16; reads < maxKeyReads && rows < maxKeyRows; reads++ {
		keys, err := c.s.Seeker().Keys(ctx, c.claim.Queue, c.key, limit)
		if err != nil {
			return nil, err
		}
		c.key = "" // the next claim starts again if no keys are left
		if len(keys) == 0 {
			break
		}
		for _, first := range keys {
			c.key = max(c.key, first.Key)
			if first.Seq != 0 && !c.seen[first.Seq] {
				seqs = append(seqs, first.Seq)
			}
		}
		rows += limit
		limit = min(16*len(keys), batchSize)
	}
	return seqs, nil
}

// advance moves a cursor to a position, unless the cursor has passed it.
func advance(cursor *jobstore.Position, to jobstore.Position) {
	if compare(to, *cursor) > 0 {
		*cursor = to
	}
}
