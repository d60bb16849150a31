package storesuite

import (
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// shardLoss is a way in which a relay comes to settle events of a shard that is not its own.
type shardLoss struct {
	// lose takes the shard p.Owned[i] from p.Relay. The heir is another live relay.
	lose func(w *world, p *eventstore.SettleParams, i int, heir storage.ID)
	// losesAll says that the relay loses its other shards too.
	losesAll bool
}

var shardLosses = map[string]shardLoss{
	"the shard is free": {lose: func(w *world, p *eventstore.SettleParams, i int, _ storage.ID) {
		w.release(p.Relay, p.Owned[i:i+1])
	}},
	"another relay has the shard": {
		lose: func(w *world, p *eventstore.SettleParams, i int, heir storage.ID) {
			w.release(p.Relay, p.Owned[i:i+1])
			w.equal("shards of the heir", len(w.take(heir, Shards, nil)), 1)
		},
	},
	"the relay has the shard again, with a new fence": {
		lose: func(w *world, p *eventstore.SettleParams, i int, _ storage.ID) {
			w.release(p.Relay, p.Owned[i:i+1])
			others := slices.Delete(slices.Clone(p.Owned), i, i+1)
			w.equal("shards taken again", len(w.take(p.Relay, Shards, others)), 1)
		},
	},
	"the settle has no fence for the shard": {
		lose: func(_ *world, p *eventstore.SettleParams, i int, _ storage.ID) {
			p.Owned = slices.Delete(p.Owned, i, i+1)
		},
	},
	"the settle has no fences": {
		lose:     func(_ *world, p *eventstore.SettleParams, _ int, _ storage.ID) { p.Owned = nil },
		losesAll: true,
	},
	"the settle has the fences of another relay": {
		lose: func(_ *world, p *eventstore.SettleParams, _ int, heir storage.ID) {
			p.Relay = heir
		},
		losesAll: true,
	},
	"the lease has expired": {
		lose: func(w *world, p *eventstore.SettleParams, _ int, heir storage.ID) {
			w.expire(p.Relay)
			eventually.True(w, "the lease ends",
				func() bool { return len(w.take(heir, Shards, nil)) > 0 })
		},
		losesAll: true,
	},
}

// testFence settles events of every kind after each way of losing a shard.
func testFence(w *world) {
	kinds := w.settleKindNames()
	for name, loss := range shardLosses {
		for _, lostKey := range []string{"a", "b"} {
			w.settleAfterLoss(name+", for the key "+lostKey, kinds, loss, lostKey)
		}
	}
}

// settleAfterLoss settles events of the keys a, b and a in each list, after losing the shard of one
// key. The lost events are therefore either around an event that the relay owns, or between two.
func (w *world) settleAfterLoss(name string, kinds []string, loss shardLoss, lostKey string) {
	listed := strings.Fields("a b a")
	keys := slices.Repeat(listed, len(kinds))
	at := w.enqueueKeys(keys...)
	w.equal("the keys share a shard", at[0].Shard == at[1].Shard, false)
	lostShard := at[slices.Index(keys, lostKey)].Shard

	relay, owned := w.join(time.Hour)
	w.equal("shards", len(owned), Shards)
	heir := w.register(time.Hour)
	p := eventstore.SettleParams{Relay: relay, Owned: owned}
	isLost := func(o eventstore.Ownership) bool { return o.Shard == lostShard }
	loss.lose(w, &p, slices.IndexFunc(owned, isLost), heir)

	want, stillOwned := map[storage.ID]string{}, 0
	for i, position := range at {
		want[position.Event] = settleKinds[kinds[i/len(listed)]](&p, position, int32(i+1))
		if loss.losesAll || position.Shard == lostShard {
			want[position.Event] = untouchedEvent
		} else {
			stillOwned++
		}
	}
	w.wantSettled(name, p, settledOfEachKind(stillOwned/len(kinds)), want)

	for _, id := range []storage.ID{relay, heir} {
		_, err := parts.Of(w.Store).Leave(w.Context(), eventstore.LeaveParams{Relay: id})
		w.must(err)
	}
}
