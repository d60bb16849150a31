package connbudget

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// server counts its connections.
type server struct {
	driver.Connector
	mu         sync.Mutex
	open, most int
}

type conn struct {
	driver.Conn
	*server
}

func (s *server) add(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += n
	s.most = max(s.most, s.open)
}

func (s *server) Connect(context.Context) (driver.Conn, error) {
	s.add(1)
	time.Sleep(time.Millisecond)
	return conn{server: s}, nil
}

func (c conn) Close() error { c.add(-1); return nil }

func pools(t *testing.T, limit, n int) (*server, []*sql.DB) {
	b, s := NewBudget(limit), new(server)
	all := make([]*sql.DB, n)
	for i := range all {
		pools := Of(New(b))
		all[i] = pools.OpenDB(pools.Member(), s, pools.PoolSize(), Wrap)
		t.Cleanup(pools.Close)
	}
	t.Cleanup(func() { time.Sleep(time.Second) }) // for the budget's last poll
	return s, all
}

// Some connections break while others are awaited, which makes database/sql open replacements.
func TestManyPoolsProgressWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := pools(t, 8, 6)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var users sync.WaitGroup
		for seed := range uint64(150) {
			users.Go(func() {
				r := rand.New(rand.NewPCG(seed, 1))
				for range 5 {
					c, err := all[r.IntN(len(all))].Conn(ctx)
					if err != nil {
						t.Error(err)
						return
					}
					if time.Sleep(time.Duration(r.IntN(9)) * time.Millisecond); r.IntN(2) == 0 {
						_ = c.Raw(func(any) error { return driver.ErrBadConn })
					}
					_ = c.Close()
				}
			})
		}
		users.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.most > 8 {
			t.Errorf("%d connections were open at once, want at most 8", s.most)
		}
	})
}

func TestLargePoolLeavesRoomForOthersAndForItsLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := pools(t, 8, 2)
		for take(t.Context(), t, all[0], time.Second) == nil {
		}
		lease := env.Urgent(env.With(t.Context(), env.Env{Shared: new(env.Resources)}))
		other := take(t.Context(), t, all[1], time.Second)
		if err := errors.Join(other, take(lease, t, all[0], time.Second)); err != nil {
			t.Error(err)
		}
	})
}

func TestSlowStoresLeaveRoomForLeasesAndWatchers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(16)
		slow := Of(New(b))
		db := slow.OpenDB(slow.Member(), new(server), slow.PoolSize(), Wrap)
		defer time.Sleep(time.Second) // for the budget's last poll
		defer slow.Close()
		slow.SetFailing(true)
		taken := 0
		for ; take(t.Context(), t, db, time.Second) == nil; taken++ {
		}
		watcher := b.Member(Address{})
		watcher.Join(emptyPool{}, true)
		watcher.SetFailing(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		lease := env.Urgent(env.With(ctx, env.Env{Shared: new(env.Resources)}))
		err := errors.Join(watcher.Admit(ctx), take(lease, t, db, time.Second))
		if err != nil || taken != 4 {
			t.Errorf("after %d slow connections, want 4: %v", taken, err)
		}
	})
}

type emptyPool struct{ Pool }

func (emptyPool) Count() (open, idle int) { return 0, 0 }

// take holds a connection until the test ends.
func take(ctx context.Context, t *testing.T, db *sql.DB, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := db.Conn(ctx)
	if err == nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	return err
}

func TestLongQueriesOfManyStoresLeaveRoomForLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := pools(t, 16, 12)
		lease := env.Urgent(env.With(t.Context(), env.Env{Shared: new(env.Resources)}))
		for range 4 {
			for _, db := range all {
				_ = take(t.Context(), t, db, 20*time.Millisecond) // or any idle connection
			}
			for _, db := range all {
				ctx, cancel := context.WithTimeout(lease, time.Second)
				c, err := db.Conn(ctx)
				if cancel(); err != nil {
					t.Fatal(err)
				}
				_ = c.Close()
				_ = take(t.Context(), t, db, 10*time.Millisecond) // before the budget can close it
			}
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.open != 15 || s.most > 16 {
			t.Errorf("%d connections are open, and at most %d were; want 15 and 16", s.open, s.most)
		}
	})
}

func TestTransactionGetsAFurtherConnectionAfterAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := pools(t, 64, 24)
		for _, db := range append(all, append(all, all[0])...) {
			if err := take(t.Context(), t, db, 2*reserveTimeout); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestHungServerLeavesConnectionsToTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(32)
		t.Cleanup(func() { time.Sleep(time.Second) }) // for the budget's last poll
		open := func(address string) *sql.DB { return onServer(t, b, address, new(Postgres)) }
		healthy := open("healthy")
		var hung []*sql.DB
		for range 32 { // which leaves idle connections
			hung = append(hung, open("hung"))
			c, err := hung[len(hung)-1].Conn(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			_ = c.Close()
		}
		var requests sync.WaitGroup
		for _, db := range append(hung, hung...) {
			requests.Go(func() { _ = take(t.Context(), t, db, 2*reserveTimeout) })
		}
		requests.Wait()
		for range 2 {
			if err := take(t.Context(), t, healthy, 2*reserveTimeout); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestBudgetReportsAStoreThatGetsNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(8)
		t.Cleanup(func() { time.Sleep(time.Second) }) // for the budget's last poll
		for err := error(nil); err == nil; {
			if b.Starved() {
				t.Fatal("starved while there is room")
			}
			pools := Of(New(b))
			t.Cleanup(pools.Close)
			db := pools.OpenDB(pools.Member(), new(server), 1, Wrap)
			err = take(t.Context(), t, db, 2*starvedAfter)
		}
		starved := b.Starved()
		if time.Sleep(starvedMemory); !starved || b.Starved() {
			t.Errorf("Starved was %t and then %t, want true and false", starved, b.Starved())
		}
	})
}

func onServer(t *testing.T, b *Budget, address string, postgres *Postgres) *sql.DB {
	pools := Of(New(b))
	pools.Server, pools.postgres = address, postgres
	t.Cleanup(pools.Close)
	return pools.OpenDB(pools.Member(), new(server), pools.PoolSize(), Wrap)
}

func TestOneOfSeveralServersKeepsRoomForSecondConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(16)
		t.Cleanup(func() { time.Sleep(time.Second) }) // for the budget's last poll
		onServer(t, b, "other", nil)
		first := onServer(t, b, "busy", nil)
		for db := first; take(t.Context(), t, db, 2*reserveTimeout) == nil; {
			db = onServer(t, b, "busy", nil)
		}
		if err := take(t.Context(), t, first, time.Second); err != nil {
			t.Error(err)
		}
	})
}

func TestIdleDatabasesWithoutWatchersKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(64)
		onServer(t, b, "other", nil)
		for range 55 {
			c, err := onServer(t, b, "mysql", nil).Conn(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			_ = c.Close()
		}
		if b.Short() {
			t.Error("a connection was closed to make room")
		}
	})
}
