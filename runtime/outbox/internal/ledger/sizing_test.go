package ledger

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

var errTooLarge = errors.New("too large")

// TestEveryShardHasItsTurn makes requests fail as long as they ask for too much, and for ever while
// they ask one shard: whichever that is, all others are asked again and again.
func TestEveryShardHasItsTurn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shards := rapid.IntRange(1, 80).Draw(t, "shards")
		limit := rapid.IntRange(1, 300).Draw(t, "limit")
		most := rapid.IntRange(1, 400).Draw(t, "most")
		broken := rapid.IntRange(-1, shards-1).Draw(t, "broken")
		var z Sizing
		asked := make([]int, shards)
		for n := range 40 * (shards + sizing.MaxHalvings) {
			p := Plan{Bytes: 1 << 20}
			for i := range shards {
				p.shards = append(p.shards, &shard{Shard: int32(i)})
				p.Reads = append(p.Reads, eventstore.ShardRead{Shard: int32(i), Limit: limit})
				p.Due = append(p.Due, eventstore.ShardRead{Shard: int32(i), Limit: idleLimit})
			}
			p = z.Plan(p)
			if len(p.Reads) == 0 || len(p.Reads) != len(p.shards) || len(p.Due) != len(p.shards) {
				t.Fatalf("%d shards, %d reads, %d due", len(p.shards), len(p.Reads), len(p.Due))
			}
			var err error
			total := 0
			for i, r := range p.Reads {
				if r.Limit < 1 || p.shards[i].Shard != r.Shard {
					t.Fatalf("got %+v for shard %d", r, p.shards[i].Shard)
				}
				total += r.Limit
				if total > most || int(r.Shard) == broken {
					err = errTooLarge
				}
			}
			for _, r := range p.Reads {
				if err == nil && n > 20*sizing.MaxHalvings {
					asked[r.Shard]++
				}
			}
			z.Ended(err)
		}
		for i, n := range asked {
			if n == 0 && i != broken {
				t.Fatalf("shard %d is never read: %v", i, asked)
			}
		}
	})
}

// TestEveryKeyHasItsTurn does the same with keys that are resumed.
func TestEveryKeyHasItsTurn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keys := rapid.IntRange(1, resumeKeys).Draw(t, "keys")
		var z Sizing
		asked := map[int32]int{}
		for range sizing.MaxHalvings + 2*keys {
			r := Resumption{Keys: make([]eventstore.KeyRead, keys), lanes: make([]*lane, keys)}
			for i := range r.Keys {
				r.Keys[i] = eventstore.KeyRead{Shard: int32(i), Limit: 256}
			}
			r = z.Resumption(r)
			if len(r.lanes) != len(r.Keys) || len(r.Keys) == 0 {
				t.Fatalf("%d lanes, %d reads", len(r.lanes), len(r.Keys))
			}
			for _, key := range r.Keys {
				asked[key.Shard]++
			}
			z.Ended(errTooLarge)
		}
		for i := range keys {
			if asked[int32(i)] < 2 {
				t.Fatalf("key %d had its turn %d times", i, asked[int32(i)])
			}
		}
	})
}

func TestFewerShardsAreReadOnlyOnceEachIsReadOneEventAtATime(t *testing.T) {
	const shards, limit = 4, 8
	var z Sizing
	for failures, want := range [][2]int{{4, 8}, {4, 4}, {4, 2}, {4, 1}, {2, 1}, {1, 1}} {
		p := z.Plan(Plan{
			shards: make([]*shard, shards), Due: make([]eventstore.ShardRead, shards),
			Reads: slices.Repeat([]eventstore.ShardRead{{Limit: limit}}, shards),
		})
		if got := [2]int{len(p.Reads), p.Reads[0].Limit}; got != want {
			t.Errorf("after %d failures: got shards and limit %v, want %v", failures, got, want)
		}
		z.Ended(errTooLarge)
	}
}

func TestAFailureHalvesAReadOfKeys(t *testing.T) {
	var z Sizing
	z.Ended(errTooLarge)
	if r := z.Resumption(Resumption{}); len(r.Keys) != 0 {
		t.Errorf("got %v without keys", r.Keys)
	}

	r := z.Resumption(Resumption{
		Keys: slices.Repeat([]eventstore.KeyRead{{Limit: 8}}, 4), lanes: make([]*lane, 4),
	})
	if len(r.Keys) != 2 || r.Keys[0].Limit != 4 {
		t.Errorf("got %v, want two keys with a limit of 4", r.Keys)
	}
}
