package storesuite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// These tests hold that a statement which selects work returns no large payloads.

const megabyte = 1_000_000

// contents describes a payload as read or omitted. A list must report the size of an omitted one.
func contents(payload []byte, omitted int) string {
	switch {
	case len(payload) > 0 && omitted == 0:
		return "read"
	case len(payload) == 0 && omitted > 0:
		return "omitted"
	}
	return fmt.Sprintf("%d bytes read and %d omitted", len(payload), omitted)
}

func contentsOf(items []eventstore.Item) (all []string) {
	for _, i := range items {
		all = append(all, contents(i.Payload, i.Omitted))
	}
	return all
}

// testOmittedPayloads has a small event, a larger one, and a small one that is not due.
func testOmittedPayloads(w *world) {
	ctx := w.Context()
	for _, n := range []int64{1, 1e15, 3} {
		w.enqueue(outboxtest.Event{Entity: "k", N: n})
	}
	all := w.all()
	at, small := positions(all), len(all[0].Payload)
	shard := at[0].Shard
	relay, owned := w.join(time.Hour)
	w.settle(eventstore.SettleParams{Relay: relay, Owned: owned, Retries: []eventstore.Retry{
		{Position: at[0]}, {Position: at[1]}, {Position: at[2], Delay: time.Hour},
	}})

	const limit = 10
	maxBytes := limit * small
	read, err := parts.Of(w.Store).Read(ctx, eventstore.ReadParams{
		Shards: []eventstore.ShardRead{{Shard: shard, Limit: limit}}, MaxBytes: maxBytes,
	})
	w.must(err)
	w.equal("new events", contentsOf(read.Items), "[read omitted omitted]")

	due, err := parts.Of(w.Store).ReadDue(ctx, eventstore.ReadDueParams{
		Shards:   []eventstore.ShardRead{{Shard: shard, After: at[2].Seq, Limit: limit}},
		MaxBytes: maxBytes,
	})
	w.must(err)
	w.equal("due events", slices.Sorted(slices.Values(contentsOf(due.Items))), "[omitted read]")

	keys := []eventstore.KeyRead{{Shard: shard, Key: "k", To: at[2].Seq, Limit: limit}}
	for bytes, want := range map[int]string{
		maxBytes: "[read omitted omitted]", 0: "[omitted omitted omitted]",
	} {
		byKey, err := parts.Of(w.Store).ReadKeys(ctx,
			eventstore.ReadKeysParams{Keys: keys, MaxBytes: bytes})
		w.must(err)
		w.equal("the key's events", contentsOf(byKey.Items), want)
	}

	found, err := parts.Of(w.Store).FindEvents(ctx, eventstore.FindEventsParams{
		State: eventstore.StatePending, Limit: limit, Payloads: true, MaxPayload: small,
	})
	w.must(err)
	for n, want := range []string{"read", "omitted", "read"} {
		w.equal("a listed event", contents(found.Events[n].Payload, found.Events[n].Omitted), want)
	}

	w.settle(eventstore.SettleParams{Relay: relay, Owned: owned, Published: at[:1]})
	loaded, err := parts.Of(w.Store).ReadPayloads(ctx, eventstore.ReadPayloadsParams{At: at[:2]})
	w.must(err)
	w.equal("loaded payloads", len(loaded.Payloads), 1)
	w.equal("the loaded payload", loaded.Payloads[at[1]], all[1].Payload)
	w.equal("its reported size", read.Items[1].Omitted, len(all[1].Payload))
}

// slowLink stands for a link on which a statement times out if it returns more than one large
// payload. It counts the bytes of the payloads that it is asked to carry.
type slowLink struct{ bytes atomic.Int64 }

func (l *slowLink) carry(bytes int, err error) error {
	l.bytes.Add(int64(bytes))
	if err == nil && bytes > 3*megabyte/2 {
		return context.DeadlineExceeded
	}
	return err
}

// slowInbox is a store behind a slowLink. It hides the statements for lone messages.
type slowInbox struct {
	*storetest.Store
	slowLink
}

func (s *slowInbox) Parts() storage.Parts {
	return storetest.WithoutLoneMessages(s.ReplacedBy(s))
}

func bytesOf(messages []inboxstore.DeadMessage) (bytes int) {
	for _, d := range messages {
		bytes += len(d.Payload)
	}
	return bytes
}

func (s *slowInbox) ListDeadMessages(
	ctx context.Context, p inboxstore.ListDeadMessagesParams,
) (inboxstore.ListDeadMessagesResult, error) {
	r, err := s.Store.ListDeadMessages(ctx, p)
	return r, s.carry(bytesOf(r.Messages), err)
}

func (s *slowInbox) ReadWaiting(
	ctx context.Context, p consumerstore.ReadWaitingParams,
) (consumerstore.ReadWaitingResult, error) {
	r, err := s.Store.ReadWaiting(ctx, p)
	return r, s.carry(bytesOf(r.Messages), err)
}

func (s *slowInbox) ReadHeld(
	ctx context.Context, tx any, p consumerstore.ReadHeldParams,
) (consumerstore.ReadHeldResult, error) {
	r, err := s.Store.ReadHeld(ctx, tx, p)
	return r, s.carry(bytesOf(r.Messages), err)
}

func (s *slowInbox) ReadMessagePayloads(
	ctx context.Context, p consumerstore.WaitingMessagesParams,
) (consumerstore.ReadMessagePayloadsResult, error) {
	r, err := s.Store.ReadMessagePayloads(ctx, p)
	bytes := 0
	for _, payload := range r.Payloads {
		bytes += len(payload)
	}
	return r, s.carry(bytes, err)
}

// largeBody returns a message of a megabyte, whose payload is name followed by spaces.
func largeBody(key, name string) *outbox.Message {
	return body(key, name+strings.Repeat(" ", megabyte-len(name)))
}

// slowReplica returns an inbox behind a slow link, which appends the names of the large messages
// that it applies to a list.
func (c *consuming[Tx]) slowReplica(applied *[]string) (*inbox.Inbox[Tx], *slowLink) {
	store := &slowInbox{Store: storetest.Of(c.InboxHarness.Store)}
	route := func(_ context.Context, _ Tx, m *outbox.Message) error {
		if len(m.Payload) == megabyte {
			*applied = append(*applied, strings.TrimSpace(string(m.Payload)))
		}
		return nil
	}
	routes := map[string]inbox.Route[Tx]{"thing.happened@1": route}
	return inbox.New(consumer, storetest.Typed[Tx](store), routes), &store.slowLink
}

// expectOnSlowLink runs a replica's upkeep until it has applied the given large messages.
func (c *consuming[Tx]) expectOnSlowLink(want string) {
	c.Helper()
	var applied []string
	replica, _ := c.slowReplica(&applied)
	eventually.Equal(c, "applied", func() string {
		_ = replica.Upkeep(c.Context()) // it reports the reads that time out
		return strings.Join(applied, " ")
	}, want)
}

func (c *consuming[Tx]) testLargeWaitingMessages() {
	w := c.waiter(inbox.Config{}, inbox.RetryConfig{})
	w.deliver(6, body("k", "bad"), largeBody("k", "1"), largeBody("k", "2"), largeBody("k", "3"),
		largeBody("k", "4"), largeBody("k", "5"))
	c.retryNow()
	c.expectOnSlowLink("1 2 3 4 5")
}

func (c *consuming[Tx]) testLargeReplays() {
	c.replayAll(largeBody("k", "1"), largeBody("k", "2"), largeBody("k", "3"), largeBody("k", "4"))
	c.expectOnSlowLink("1 2 3 4")
}

func (c *consuming[Tx]) testLargeLoneMessages() {
	replayed := largeBody("replayed", "1")
	c.replayAll(replayed)
	w := c.waiter(inbox.Config{}, inbox.RetryConfig{})
	w.expect(string(replayed.Payload))

	waiting, first := largeBody("waiting", "2"), body("waiting", "bad")
	w.deliver(2, first, waiting)
	_, err := parts.Of(c.InboxHarness.Store).Inbox.DiscardDeadMessages(c.Context(),
		inboxstore.DiscardDeadMessagesParams{Consumer: consumer, IDs: []outbox.ID{first.ID}})
	c.must(err)
	w.expect(string(replayed.Payload) + " " + string(waiting.Payload))
}

func (c *consuming[Tx]) testPollsReadNoPayloads() {
	// One key has a replay that waits behind a failed one, and another key is blocked.
	c.replayAll(body("replayed", "bad"), body("replayed", "small"), largeBody("replayed", "1"))
	c.waiter(inbox.Config{}, inbox.RetryConfig{}).expect("")
	blocking := c.inbox(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyBlock},
		failing[Tx](errNoStock))
	_, err := blocking.Handle(c.Context(), largeBody("blocked", "2"))
	c.equal("the key is blocked", errors.Is(err, inbox.ErrBlocked), true)

	var applied []string
	replica, link := c.slowReplica(&applied)
	c.must(replica.Upkeep(c.Context()))
	c.equal("bytes of payloads", link.bytes.Load(), 0)

	r, err := parts.Of(c.InboxHarness.Store).Inbox.ReadWaiting(c.Context(),
		consumerstore.ReadWaitingParams{Consumer: consumer, Limit: 10})
	c.must(err)
	c.equal("messages that the search for replays returns", len(r.Messages), 2)
}

// slowJobs is a store of jobs behind a slowLink.
type slowJobs struct {
	jobs.Store
	link *slowLink
}

func (s slowJobs) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, slowJobDB{parts.Of(s.Store).Jobs, s.link})
}

type slowJobDB struct {
	jobstore.DB
	*slowLink
}

func (d slowJobDB) Claim(ctx context.Context, c jobstore.Claim) ([]jobstore.Claimed, error) {
	claimed, err := d.DB.Claim(ctx, c)
	bytes := 0
	for _, j := range claimed {
		bytes += len(j.Payload)
	}
	return claimed, d.carry(bytes, err)
}

func (d slowJobDB) Get(
	ctx context.Context, ids []outbox.ID, payloads bool,
) ([]jobstore.Job, error) {
	found, err := d.DB.Get(ctx, ids, payloads)
	return found, d.carry(bytesOfJobs(found), err)
}

func (d slowJobDB) List(ctx context.Context, p jobstore.Page) ([]jobstore.Job, error) {
	found, err := d.DB.List(ctx, p)
	return found, d.carry(bytesOfJobs(found), err)
}

func bytesOfJobs(all []jobstore.Job) (bytes int) {
	for _, j := range all {
		bytes += len(j.Payload)
	}
	return bytes
}

// enqueueLarge enqueues eight jobs of a kind, each with a key of its own.
func (w *jobWorld) enqueueLarge(kind string, size int) {
	for n := range int64(8) {
		w.enqueue(jobArgs{Kind: kind, Key: fmt.Sprint(n), N: n, Note: strings.Repeat("x", size)})
	}
}

// runLarge runs the jobs of enqueueLarge behind a slow link. None may need a second attempt.
func (w *jobWorld) runLarge(kind string, size int) {
	w.enqueueLarge(kind, size)
	handle := func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
		w.want("attempt and size", []int{job.Info.Attempt, len(a.Note)}, []int{1, size})
		return w.complete(ctx, job, jobArgs{N: a.N})
	}
	w.start(slowJobs{w.store, new(slowLink)}, jobs.Config{}, longJobs(handle, kind))
	w.awaitEmpty()
	w.wantEffects(0, 1, 2, 3, 4, 5, 6, 7)
}

var jobPayloads = jobTests{
	"LargeJobsStartOnASlowLink":      func(w *jobWorld) { w.runLarge("twice", megabyte) },
	"LargeKeyedJobsStartOnASlowLink": func(w *jobWorld) { w.runLarge("capture", megabyte) },
	"ClaimsThatTimeOutGetSmaller":    func(w *jobWorld) { w.runLarge("twice", megabyte/4) },
	"LargeJobsAreListedOnASlowLink": func(w *jobWorld) {
		w.enqueueLarge("", megabyte)
		for maxPayload, want := range map[int]int{0: 1, megabyte / 2: 0} {
			var megabytes []int
			f := jobs.Filter{Payloads: true, MaxPayload: maxPayload}
			for j, err := range jobs.OperatorOf(slowJobs{w.store, new(slowLink)}).List(w.ctx, f) {
				w.must(err)
				megabytes = append(megabytes, len(j.Args)/megabyte)
			}
			w.want("megabytes", megabytes, slices.Repeat([]int{want}, 8))
		}
	},
}
