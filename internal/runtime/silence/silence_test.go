package silence

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// peer is a Conn and its Session, with a call that began when the peer was made.
type peer struct {
	began     time.Time
	isMissing bool
	busyFor   time.Duration // after which the session is idle
	answersIn time.Duration // after which the call returns; zero for never
	movesFor  time.Duration // after which no more bytes move
	connect   func(context.Context) error
	queuesFor time.Duration // of each question, as in a pooler

	mu        sync.Mutex
	questions int
	wasEnded  bool
	cut       chan struct{}
}

func (p *peer) NoteCall() func() bool {
	return func() bool { return p.answersIn == 0 || time.Since(p.began) < p.answersIn }
}

func (p *peer) Traffic() uint64 { return uint64(min(time.Since(p.began), p.movesFor)) }

func (p *peer) Cut() { close(p.cut) }

func (p *peer) Inspect(ctx context.Context) (Session, error) {
	if p.connect != nil {
		return p, p.connect(ctx)
	}
	return p, nil
}

func (p *peer) IsWorking(ctx context.Context, _, idle time.Duration) (bool, error) {
	if p.queuesFor > 0 && !waits.Sleep(ctx, p.queuesFor) {
		return false, ctx.Err()
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.questions++
	return !p.isMissing && time.Since(p.began)-p.busyFor < idle, nil
}

func (p *peer) End(context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wasEnded = true
}

func (*peer) Close() {}

// run watches a transaction that times out after budget, and returns its duration and error.
func (p *peer) run(w *Watcher, budget time.Duration) (time.Duration, error) {
	p.began, p.cut = time.Now(), make(chan struct{})
	stop := w.Watch(p, budget)
	select {
	case <-p.cut:
		return time.Since(p.began), stop(net.ErrClosed)
	case <-time.After(budget):
		return budget, stop(context.DeadlineExceeded)
	}
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func refuse(context.Context) error { return &net.OpError{Op: "dial", Err: net.ErrClosed} }

func TestOnlyASilentConnectionIsCut(t *testing.T) {
	const budget = 5 * time.Minute
	full := func(context.Context) error { return errors.New("too many connections") }
	queue := func(context.Context) error { <-time.After(4 * time.Second); return nil }
	for name, c := range map[string]struct {
		peer     *peer
		budget   time.Duration
		cutBy    time.Duration // zero if the connection must stay
		isSilent bool
	}{
		"the server has changed":   {&peer{isMissing: true}, budget, 5 * time.Second, true},
		"a gateway has forgotten":  {&peer{}, budget, 15 * time.Second, true},
		"a short timeout":          {&peer{}, 9 * time.Second, 5 * time.Second, true},
		"a slow statement's reply": {&peer{busyFor: time.Minute}, budget, 80 * time.Second, true},
		"a slow link that stops":   {&peer{movesFor: time.Minute}, budget, 80 * time.Second, true},

		"a slow link":      {&peer{movesFor: time.Hour}, budget, 0, false},
		"a slow statement": {&peer{busyFor: time.Hour}, budget, 0, false},
		"a slow handler":   {&peer{answersIn: time.Millisecond}, budget, 0, false},
		"a large value":    {&peer{answersIn: 9 * time.Second}, budget, 0, false},
		"a pooler's queue": {
			&peer{isMissing: true, connect: queue, answersIn: 20 * time.Second}, budget, 0, false,
		},
		"a full server":     {&peer{connect: full}, budget, 0, false},
		"no server answers": {&peer{connect: hang}, 9 * time.Second, 0, true},
		"no server listens": {&peer{connect: refuse}, budget, 0, true},
		"a slow handler after an outage": {
			&peer{connect: refuse, answersIn: time.Minute}, budget, 0, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				wasDropped := false
				took, err := c.peer.run(NewWatcher(func() { wasDropped = true }), c.budget)
				synctest.Wait()

				wantsCut := c.cutBy > 0
				if wasCut := took < c.budget; wasCut != wantsCut || wasCut && took > c.cutBy {
					t.Errorf("the transaction ended after %v, want a cut by %v", took, c.cutBy)
				}
				if c.peer.wasEnded != wantsCut || wasDropped != wantsCut {
					t.Errorf("session ended: %v, idle connections dropped: %v, want %v for both",
						c.peer.wasEnded, wasDropped, wantsCut)
				}
				if errors.Is(err, handlertx.ErrSilent) != c.isSilent {
					t.Errorf("got the error %v, want silence to be %v", err, c.isSilent)
				}
			})
		})
	}
}

// Each case runs with every timeout up to two minutes, because the questions come in cycles, and a
// timeout may fall into any part of a cycle. Several transactions share the turn to ask.
func TestBlameDoesNotDependOnTheTimeout(t *testing.T) {
	const never = 24 * time.Hour
	for name, c := range map[string]struct {
		newPeer    func() *peer
		silentFrom time.Duration // the least timeout at which the handler must not be blamed
	}{
		"another server": {func() *peer { return &peer{isMissing: true} }, 5 * time.Second},
		"forgotten":      {func() *peer { return &peer{} }, 5 * time.Second},
		"no answer":      {func() *peer { return &peer{connect: hang} }, 7 * time.Second},
		"no listener":    {func() *peer { return &peer{connect: refuse} }, 7 * time.Second},

		"a slow statement": {func() *peer { return &peer{busyFor: never} }, never},
		"a slow link":      {func() *peer { return &peer{movesFor: never} }, never},
		"a pooler's queue": {func() *peer { return &peer{queuesFor: never} }, never},
	} {
		t.Run(name, func(t *testing.T) {
			for budget := c.silentFrom % never; budget <= 2*time.Minute; budget += tick / 2 {
				synctest.Test(t, func(t *testing.T) {
					w := NewWatcher(func() {})
					var all sync.WaitGroup
					for range 4 {
						all.Go(func() {
							_, err := c.newPeer().run(w, budget+time.Millisecond)
							want := budget >= c.silentFrom
							if errors.Is(err, handlertx.ErrSilent) != want {
								t.Errorf("timeout %v: got %v, want silence: %v", budget, err, want)
							}
						})
					}
					all.Wait()
				})
			}
		})
	}
}

func TestQuickCallsCostNoQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{answersIn: firstQuestion}
		_, _ = p.run(NewWatcher(func() {}), time.Hour)
		synctest.Wait()
		if p.questions != 0 {
			t.Errorf("got %d questions, want none", p.questions)
		}
	})
}

// Each session gets a row's lock when the one before it is ended, and only then becomes idle.
func TestSessionsThatQueueForARowAreLeftWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWatcher(func() {})
		var all sync.WaitGroup
		for n := range 16 {
			p := &peer{}
			if n > 0 {
				p.busyFor = 12*time.Second + time.Duration(n)*2500*time.Millisecond
			}
			all.Go(func() {
				took, _ := p.run(w, 5*time.Minute)
				if n > 0 && took > p.busyFor+2500*time.Millisecond {
					t.Errorf("session %d became idle at %v, and was left at %v", n, p.busyFor, took)
				}
			})
		}
		all.Wait()
	})
}

func TestTakeLeavesASilentConnectionButWaitsForASlowOne(t *testing.T) {
	const never = 24 * time.Hour
	for name, c := range map[string]struct {
		needs         []time.Duration // for each try
		timeout, want time.Duration
		drops         int
	}{
		"a sleeping server":      {[]time.Duration{25 * time.Second}, never, 25 * time.Second, 0},
		"a silent connection":    {[]time.Duration{never, 0}, never, ConnectTimeout, 1},
		"a program's long limit": {[]time.Duration{50e9, 50e9}, never, 80 * time.Second, 1},
		"a call's deadline":      {[]time.Duration{never}, 10 * time.Second, 10 * time.Second, 1},
		"a short deadline":       {[]time.Duration{never}, time.Second, time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began, tries, drops := time.Now(), 0, 0
				_, err := Take(ctx, func() { drops++ }, func(ctx context.Context) (int, error) {
					tries++
					select {
					case <-time.After(c.needs[tries-1]):
						return tries, nil
					case <-ctx.Done():
						return 0, ctx.Err()
					}
				})

				if took := time.Since(began); took != c.want || drops != c.drops {
					t.Errorf("got %v and %d drops, want %v and %d", took, drops, c.want, c.drops)
				}
				if (err == nil) != (c.timeout == never) {
					t.Errorf("got the error %v", err)
				}
			})
		})
	}
}
