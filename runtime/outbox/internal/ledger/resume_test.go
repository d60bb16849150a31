package ledger

import (
	"fmt"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// releaseKey holds the key a behind event 1, skips the given events, and publishes event 1.
func (s *scene) releaseKey(skipped ...int64) {
	s.Helper()
	s.read(append([]eventstore.Item{notDue(item(1, "a", "t"))}, ofKey(skipped...)...)...)
	s.readDue(ofKey(1)...)
	s.try(acknowledged)
}

// keyReads returns the keys that are to be read, each with the seq at which its read begins.
func (s *scene) keyReads() (reads []string) {
	for _, key := range s.Resumable().Keys {
		reads = append(reads, fmt.Sprint(key.Key, key.From))
	}
	return reads
}

func TestAKeyWithoutSkippedEventsIsNotReadAfterItsRetries(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(ofKey(1)...)
		for range 2 {
			s.try(refused)
			s.want("held keys", s.Figures().Held, 1)
			s.read(notDue(item(1, "a", "t")))
			s.readDue(ofKey(1)...)
		}
		s.try(acknowledged)
		s.want("held keys", s.Figures().Held, 0)
		s.want("reads", s.keyReads(), "[]")
	})
}

func TestAKeyIsResumedFromItsEarliestSkippedEvent(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(notDue(item(1, "a", "t")), item(3, "a", "t"))
		s.read(ofKey(2)...) // its transaction committed late
		s.readDue(ofKey(1)...)
		s.try(acknowledged)
		s.want("reads", s.keyReads(), "[a2]")
	})
}

func TestEachEventOfAReadOfKeysGoesToItsOwnKey(t *testing.T) {
	for name, second := range map[string]eventstore.Item{
		"two keys": item(3, "b", "t"),
		"one key in two shards": {
			Message: item(3, "a", "t").Message, Position: storage.Position{Shard: 1, Seq: 3},
		},
	} {
		play(t, name, func(s *scene) {
			s.Own([]eventstore.Ownership{{Shard: 1}}, 0, 0)
			s.releaseKey(2)
			successor := second
			successor.Seq++
			s.read(notDue(second), successor)
			s.readDue(second)
			s.try(acknowledged)

			s.AcceptResumed(s.Resumable(), append(ofKey(2), successor), nil, time.Now())
			s.want("attempts side by side", len(s.begun(time.Now())), 2)
		})
	}
}

func TestAResumedKeyThatIsHeldAgainRemembersItsSuccessors(t *testing.T) {
	for name, test := range map[string]struct {
		successors []eventstore.Item
		want       string
	}{
		"none": {nil, "[]"},
		"one":  {ofKey(3), "[a3]"},
	} {
		play(t, name, func(s *scene) {
			s.releaseKey(2, 3)
			items := append([]eventstore.Item{notDue(item(2, "a", "t"))}, test.successors...)
			s.AcceptResumed(s.Resumable(), items, nil, time.Now())
			s.want("reads while it is held", s.keyReads(), "[]")
			s.readDue(ofKey(2)...)
			s.try(acknowledged)
			s.want("reads", s.keyReads(), test.want)
		})
	}
}

func TestManyReleasedKeysAreLeftToARewind(t *testing.T) {
	for keys, isRewound := range map[int]bool{maxResumed: false, maxResumed + 1: true} {
		play(t, fmt.Sprint(keys), func(s *scene) {
			for _, head := range s.fresh(keys) {
				s.read(notDue(head), item(head.Seq+1000, head.Key, "t"))
				s.readDue(head)
				s.try(acknowledged)
			}
			s.plan()
			s.want("keys are read", len(s.Resumable().Keys) > 0, !isRewound)
			s.want("a rewind is due", s.wanted(), isRewound)
		})
	}

	play(t, "a few keys do not wait for a rewind", func(s *scene) {
		s.releaseKey(2)
		s.readDue(s.fresh(idleLimit)...)
		s.want("reads", s.keyReads(), "[a2]")
	})
}

func TestTheBacklogOfAKeyIsReadInPagesWithoutARewind(t *testing.T) {
	play(t, "", func(s *scene) {
		s.laneLimit = 2
		s.read(append(ofKey(1, 2, 3, 4), item(5000, "b", "t"))...)
		s.want("in memory", s.inMemory(), "[1 2 5000]")
		s.try(acknowledged)

		for next := int64(3); next < 4*maxResumed; next += 2 {
			s.try(acknowledged)
			s.try(acknowledged)
			s.want("reads", s.keyReads(), fmt.Sprint("[a", next, "]"))
			s.AcceptResumed(s.Resumable(), ofKey(next, next+1), nil, time.Now())
			s.plan()
		}
		s.want("a rewind is due", s.wanted(), false)
	})
}

func TestHeadsAreRecheckedLessOftenIfThatIsSlow(t *testing.T) {
	for took, period := range map[time.Duration]time.Duration{
		0: recheckPeriod, time.Second: recheckFactor * time.Second, time.Hour: sweepPeriod,
	} {
		play(t, took.String(), func(s *scene) {
			running := item(3, "running", "t")
			s.read(notDue(item(1, "a", "t")), item(2, "free", "t"), notDue(running))
			s.readDue(running)
			s.NoteKeyRead(took)

			s.RecheckHeads(time.Now().Add(period - time.Millisecond))
			s.want("early reads", s.keyReads(), "[]")
			s.RecheckHeads(time.Now().Add(period))
			s.want("held keys", s.Figures().Held, 2)

			s.try(acknowledged)
			s.try(acknowledged)
			s.want("reads", s.keyReads(), "[a1]")
		})
	}
}

func TestARewindKeepsAKeyHeldByALaterHead(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(item(1, "a", "t"), notDue(item(2, "a", "t")))
		s.pass(sweepPeriod)
		s.read(ofKey(3)...)
		s.want("in memory", s.inMemory(), "[1]")
	})
}
