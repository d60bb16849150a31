package ledger

import (
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func withPayloads(items []eventstore.Item, size int) []eventstore.Item {
	for i := range items {
		items[i].Payload = make([]byte, size)
	}
	return items
}

func TestReadsStopWhenHalfOfTheMemoryIsUsed(t *testing.T) {
	for name, test := range map[string]struct {
		events, size int
		isSilent     bool
		want         bool
	}{
		"half of the events":       {10, 0, false, true},
		"more events":              {11, 0, false, false},
		"half of the bytes":        {2, 250, false, true},
		"more bytes":               {2, 251, false, false},
		"events of a silent topic": {11, 0, true, true},
		"bytes of a silent topic":  {2, 251, true, true},
	} {
		play(t, name, func(s *scene) {
			s.MaxEvents, s.MaxBytes = 20, 1000
			s.read(withPayloads(s.fresh(test.events), test.size)...)
			if test.isSilent {
				s.begin()
				s.pass(silence)
			}
			_, ok := s.Plan(time.Now())
			s.want("it reads", ok, test.want)
		})
	}
}

func TestAShardThatIsBeingChargedTakesNoShareOfARead(t *testing.T) {
	play(t, "", func(s *scene) {
		s.Own([]eventstore.Ownership{{Shard: 1, Suspect: true}}, 9, 3)
		p := s.plan()
		s.want("the healthy shard's limit", p.Reads[0].Limit, s.MaxEvents/2)
		s.want("the other shard's limit", p.Reads[1].Limit, candidateLimit)
	})
}

func TestAReadThatReachesItsLimitHasMoreToRead(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(s.fresh(s.plan().Reads[0].Limit)...)
		s.want("busy", s.Busy(), true)
		s.GiveBack(1)
		s.want("busy with a shard that is leaving", s.Busy(), false)
	})
}

func TestReadsFollowTheSizeOfRecentPayloads(t *testing.T) {
	play(t, "", func(s *scene) {
		s.MaxBytes = 100_000
		limitAfter := func(items []eventstore.Item) int {
			end := eventstore.ReadEnd{Seq: s.lastSeq, More: true}
			s.Accept(s.plan(), eventstore.ReadResult{Items: items, Ends: []eventstore.ReadEnd{end}},
				nil)
			for range items {
				s.try(acknowledged)
			}
			return s.plan().Reads[0].Limit
		}
		s.want("after a large one", limitAfter(withPayloads(s.fresh(1), 1000)), 100)
		s.want("after none", limitAfter(nil), 100)
		s.want("after a small one", limitAfter(withPayloads(s.fresh(1), 100)), 1000)
	})
}

func TestTheWatermarkIsAskedForWhileItCanMove(t *testing.T) {
	for name, test := range map[string]struct {
		watermark eventstore.WatermarkResult
		want      bool
	}{
		"it has passed the events": {eventstore.WatermarkResult{Seq: 5}, false},
		"it is behind them":        {eventstore.WatermarkResult{Seq: 4}, true},
		"the store is watching":    {eventstore.WatermarkResult{Seq: 5, Watching: true}, true},
	} {
		play(t, name, func(s *scene) {
			p := s.plan()
			s.SetWatermark(&p, test.watermark)
			_, isWanted := s.WatermarkWanted(ofKey(5))
			s.want("wanted", isWanted, test.want)
			s.want("moving", s.WatermarkMoving(5), test.want)
		})
	}
}

func TestAReadThatBeganBehindALateEventIsNotUsed(t *testing.T) {
	for lateAfter, want := range map[int64]bool{4: false, 5: true} {
		play(t, "", func(s *scene) {
			p := s.plan()
			s.SetWatermark(&p, eventstore.WatermarkResult{Seq: 5})
			s.read(ofKey(5)...)

			p = s.plan()
			late := eventstore.WatermarkResult{Seq: 5, Late: true, LateAfter: lateAfter}
			s.want("usable", s.SetWatermark(&p, late), want)
			s.want("the next read begins after", s.plan().Reads[0].After, lateAfter)
		})
	}
}

func TestAReadLeavesOutOnlyKnownEventsWithinItsRange(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(item(1, "a", "t"), notDue(item(2, "", "t")), item(3, "b", "t"),
			notDue(item(4, "", "t")))
		s.want("in memory", s.inMemory(), "[1 3]")

		p := s.plan()
		s.SetWatermark(&p, eventstore.WatermarkResult{Seq: 2})
		s.read()
		s.want("known", slices.Sorted(slices.Values(s.plan().Known)), "[3 4]")
	})
}

func TestEachEventOfAReadGoesToItsOwnShard(t *testing.T) {
	play(t, "", func(s *scene) {
		s.Own([]eventstore.Ownership{{Shard: 1}}, 0, 0)
		items := s.fresh(2)
		items[1].Shard = 1
		s.read(items...)
		s.want("the first shard", s.try(acknowledged).Ownership().Shard, 0)
		s.want("the second shard", s.try(acknowledged).Ownership().Shard, 1)
	})
}

func TestAReadIsDroppedIfItsShardHasChangedHands(t *testing.T) {
	for name, change := range map[string]func(*scene){
		"leaving":     func(s *scene) { s.GiveBack(1) },
		"lost":        func(s *scene) { s.Disown(s.Owned()) },
		"taken again": (*scene).giveBackAndRetake,
		"replaced":    func(s *scene) { s.Own([]eventstore.Ownership{{Shard: 0, Fence: 2}}, 0, 0) },
	} {
		play(t, name, func(s *scene) {
			s.releaseKey(2)
			p, r := s.plan(), s.Resumable()
			change(s)
			s.Accept(p, eventstore.ReadResult{Items: s.fresh(1)}, nil)
			s.AcceptDue(p, []eventstore.Item{item(7, "", "t")}, nil)
			s.AcceptResumed(r, ofKey(2), nil, time.Now())
			s.want("in flight", s.Figures().InFlight, 0)
			s.want("keys to read", len(s.Resumable().Keys), 0)
		})
	}
}

func TestAShardIsReleasedOnceItsAttemptsAreSettled(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(ofKey(1, 2)...)
		a := s.begin()
		s.GiveBack(1)
		s.want("released during an attempt", len(s.Released()), 0)
		s.end(a, acknowledged)
		s.want("it settles at once", s.SettleNow(), true)
		s.settledAll()
		released := s.Released()
		s.want("released", len(released), 1)

		s.Own([]eventstore.Ownership{{Shard: 0, Fence: 2}}, 0, 0)
		s.Disown(append(released, eventstore.Ownership{Shard: 7}))
		s.want("shards after it was taken again", s.Kept(), "[0]")
		s.Disown(s.Owned())
		s.want("shards", s.Kept(), "[]")
	})
}

func TestOnlyTheHeadOfAHeldKeyIsAcceptedAsDue(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(notDue(item(1, "a", "t")), item(2, "a", "t"))
		s.want("a successor", s.readDue(ofKey(2)...), 0)
		s.want("left out of the next read", s.KnownDue(time.Now()), "[2]")
		s.want("an event of an unknown key", s.readDue(item(3, "b", "t")), 0)
		s.want("the head", s.readDue(ofKey(1)...), 1)

		s.want("an event without a key", s.readDue(item(4, "", "t")), 1)
		s.want("that event again", s.readDue(item(4, "", "t")), 0)
	})
}

func TestManyDueEventsAreFoundByARewindOnceTheBrokerWorks(t *testing.T) {
	for name, test := range map[string]struct {
		due         int
		works, want bool
	}{
		"many":               {idleLimit, true, true},
		"few":                {idleLimit - 1, true, false},
		"no acknowledgement": {idleLimit, false, false},
	} {
		play(t, name, func(s *scene) {
			if test.works {
				s.prove()
			}
			s.readDue(s.fresh(test.due)...)
			s.pass(time.Second)
			s.want("it rewinds", s.rewinds(), test.want)
		})
	}
}

func TestASweepPassesAHeldKeysHeadOnlyIfItIsDue(t *testing.T) {
	head := notDue(item(1, "a", "t"))
	for name, test := range map[string]struct {
		read []eventstore.Item
		want string
	}{
		"it is due":      {ofKey(1, 2), "[1 2]"},
		"it still waits": {append([]eventstore.Item{head}, ofKey(2)...), "[]"},
		"it is not read": {ofKey(2), "[]"},
	} {
		play(t, name, func(s *scene) {
			s.read(head)
			s.pass(sweepPeriod)
			s.read(test.read...)
			s.want("in memory", s.inMemory(), test.want)
		})
	}

	play(t, "a successor has been skipped", func(s *scene) {
		s.read(head, item(2, "a", "t"))
		s.read(ofKey(1, 3)...)
		s.want("in memory", s.inMemory(), "[]")
		s.want("the head is accepted as due", s.readDue(ofKey(1)...), 1)
	})
}

func TestTheLedgerIsIdleOnlyIfNothingCanBeDone(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*scene)
		want    bool
	}{
		"no events":      {func(*scene) {}, true},
		"an event":       {func(s *scene) { s.read(s.fresh(1)...) }, false},
		"a key to read":  {func(s *scene) { s.releaseKey(2) }, false},
		"a held key":     {func(s *scene) { s.read(notDue(item(1, "a", "t"))) }, true},
		"a rewind to do": {func(s *scene) { s.prove(); s.readDue(s.fresh(idleLimit)...) }, false},
		"an outage": {func(s *scene) {
			s.openBreaker(unreachable)
			s.read(s.fresh(2)...)
			s.begin()
		}, true},
	} {
		play(t, name, func(s *scene) {
			test.prepare(s)
			s.want("idle", s.Idle(), test.want)
		})
	}
}

func TestEventsAreSettledAtOnceIfOtherWorkWaitsForThem(t *testing.T) {
	publish := func(s *scene, items []eventstore.Item, charged map[int64]bool) {
		s.Accept(s.plan(), eventstore.ReadResult{Items: items}, charged)
		for range items {
			s.end(s.begin(), acknowledged)
		}
	}
	for name, test := range map[string]struct {
		prepare          func(*scene)
		isNow, wakesRead bool
	}{
		"one event":     {func(s *scene) { publish(s, s.fresh(1), nil) }, false, false},
		"a full settle": {func(s *scene) { publish(s, s.fresh(FullSettle), nil) }, true, false},
		"many events": {func(s *scene) {
			s.MaxEvents = 8
			publish(s, s.fresh(3), nil)
		}, true, true},
		"many bytes": {func(s *scene) {
			s.MaxBytes = 100
			publish(s, withPayloads(s.fresh(1), 26), nil)
		}, true, true},
		"a key to read": {func(s *scene) {
			s.releaseKey(2)
			publish(s, s.fresh(1), nil)
		}, true, true},
		"a retry": {func(s *scene) {
			s.read(s.fresh(1)...)
			s.end(s.begin(), refused)
		}, true, true},
		"a charged event": {func(s *scene) {
			publish(s, ofKey(1), map[int64]bool{1: true})
		}, true, true},
		"an interrupted event": {func(s *scene) {
			items := ofKey(1)
			items[0].Interrupted = true
			publish(s, items, nil)
		}, true, true},
	} {
		play(t, name, func(s *scene) {
			test.prepare(s)
			s.want("it settles at once", s.SettleNow(), test.isNow)
			s.isReaderWoken()
			s.Settled(s.Unsettled(), false)
			s.want("the reader is woken", s.isReaderWoken(), test.wakesRead)
		})
	}
}
