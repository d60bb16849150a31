package connbudget

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// fill opens pools at an address until one has to wait, and returns their number. Each keeps one
// connection busy.
func fill(t *testing.T, b *Budget, a Address, most int) int {
	for n := range most {
		pools := Of(New(b))
		pools.Address = a
		db := pools.OpenDB(pools.Member(), new(server), 1, Wrap)
		t.Cleanup(pools.Close)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		conn, err := db.Conn(ctx)
		cancel()
		if err != nil {
			time.Sleep(100 * time.Millisecond) // for the budget's last poll
			return n
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	return most
}

func TestRefusalLimitsOnlyItsScopeAndOnlyForAWhile(t *testing.T) {
	for scope, wantOthers := range map[Scope]int{OfServer: 0, OfRole: 5, OfDatabase: 5} {
		synctest.Test(t, func(t *testing.T) {
			b, own := NewBudget(64), Address{"db1", "acme", "acme"}
			fill(t, b, own, 20)
			b.Member(own).Refused(scope)
			more, others := fill(t, b, own, 5), fill(t, b, Address{"db1", "globex", "globex"}, 5)
			if more != 0 || others != wantOthers || !b.Starved() {
				t.Errorf("scope %d: %d and %d further connections, want 0 and %d; starved: %v",
					scope, more, others, wantOthers, b.Starved())
			}
			time.Sleep(5 * time.Minute)
			if got := fill(t, b, own, 5); got != 5 {
				t.Errorf("scope %d: later, got %d of 5 connections", scope, got)
			}
		})
	}
}

func TestReplicasLeaveRoomOnTheirServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, open := Address{Server: "db1"}, 0
		replicas := []*Budget{NewBudget(64), NewBudget(64)}
		for range 10 {
			counted := open // both see the same free connections
			for _, b := range replicas {
				b.Member(a).Counted(97, counted)
				open += fill(t, b, a, 64)
			}
		}
		if open < 70 || open > 85 {
			t.Errorf("%d of 97 connections are open, want 70 to 85", open)
		}
	})
}
