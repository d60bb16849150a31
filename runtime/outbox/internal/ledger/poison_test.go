package ledger

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// takeOver owns shard 0 after a relay that vanished with up to n events in flight, up to seq 9.
func (s *scene) takeOver(n int) {
	s.Own([]eventstore.Ownership{{Shard: 0, Suspect: true}}, 9, n)
}

func (s *scene) candidates(resumed bool, items ...eventstore.Item) (seqs []int64) {
	for _, i := range s.PoisonCandidates(items, resumed) {
		seqs = append(seqs, i.Seq)
	}
	return seqs
}

func TestOnlyWhatAVanishedRelayMayHaveTriedIsChargedInAdvance(t *testing.T) {
	a, b := item(1, "a", "t"), item(2, "b", "t")
	interrupted, elsewhere := a, a
	interrupted.Interrupted, elsewhere.Shard = true, 7
	for name, test := range map[string]struct {
		items []eventstore.Item
		want  string
	}{
		"up to the relay's limit": {ofKey(1, 2, 3, 4), "[1 2 3]"},
		"enqueued later":          {ofKey(9, 10), "[9]"},
		"charged already":         {[]eventstore.Item{interrupted, b}, "[2]"},
		"of another shard":        {[]eventstore.Item{elsewhere, b}, "[2]"},
		"behind a retry":          {[]eventstore.Item{notDue(a), b, item(3, "a", "t")}, "[2]"},
		"without a key": {
			[]eventstore.Item{notDue(item(1, "", "t")), item(2, "", "t")}, "[2]",
		},
	} {
		play(t, name, func(s *scene) {
			s.takeOver(3)
			s.want("candidates", s.candidates(false, test.items...), test.want)
		})
	}

	play(t, "after an orderly handover", func(s *scene) {
		s.want("candidates", s.candidates(false, a), "[]")
	})

	play(t, "in flight or held", func(s *scene) {
		s.takeOver(3)
		items := []eventstore.Item{notDue(a), b}
		s.Accept(s.plan(), eventstore.ReadResult{
			Items: items, Ends: []eventstore.ReadEnd{{Seq: 2, More: true}},
		}, nil)
		s.want("candidates", s.candidates(false, a, b, item(3, "a", "t")), "[1]")

		unordered := item(4, "a", "t")
		unordered.Policy.Unordered = true
		s.want("behind a head", s.candidates(true, item(3, "a", "t")), "[]")
		s.shards[0].lanes["a"][0].skipHead()
		s.want("of a resumed key", s.candidates(true, item(3, "a", "t"), unordered), "[3]")
	})
}

// An event that was charged and then skipped would lose an attempt without having been tried.
func TestAFullLaneTakesTheChargedEventsAndHasNoOthersCharged(t *testing.T) {
	play(t, "", func(s *scene) {
		s.laneLimit = 2
		s.takeOver(9)
		s.want("candidates", s.candidates(false, ofKey(1, 2, 3)...), "[1 2 3]")
		s.Accept(s.plan(), eventstore.ReadResult{
			Items: ofKey(1, 2, 3), Ends: []eventstore.ReadEnd{{Seq: 3, More: true}},
		}, map[int64]bool{1: true, 2: true, 3: true})

		s.want("in memory", s.inMemory(), "[1 2 3]")
		s.want("later candidates", s.candidates(false, item(4, "a", "t"), item(5, "b", "t")), "[5]")
	})
}

func TestChargingEndsOnceTheVanishedRelaysEventsAreRead(t *testing.T) {
	for name, test := range map[string]struct {
		end     eventstore.ReadEnd
		goingOn bool
	}{
		"more of them":    {eventstore.ReadEnd{Seq: 5, More: true}, true},
		"only later ones": {eventstore.ReadEnd{Seq: 9, More: true}, false},
		"nothing more":    {eventstore.ReadEnd{Seq: 5}, false},
	} {
		play(t, name, func(s *scene) {
			s.takeOver(3)
			s.Accept(s.plan(), eventstore.ReadResult{Ends: []eventstore.ReadEnd{test.end}}, nil)
			s.want("it charges", len(s.candidates(false, ofKey(6)...)) > 0, test.goingOn)
		})
	}
}

func TestAnEventThatEndedEveryRelayIsDeadUnlessAConsumerInsists(t *testing.T) {
	for name, test := range map[string]struct {
		mayInsist func(*eventstore.Item) bool
		isTried   bool
	}{
		"no consumers": {nil, false},
		"none insists": {func(*eventstore.Item) bool { return false }, false},
		"one insists":  {func(*eventstore.Item) bool { return true }, true},
	} {
		play(t, name, func(s *scene) {
			s.MayInsist = test.mayInsist
			i := item(1, "a", "t")
			i.Interrupted, i.Attempts = true, s.MaxAttempts
			s.read(i)
			s.want("it is tried", s.begin() != nil, test.isTried)
			s.want("it is given up", len(s.Unsettled()) == 1, !test.isTried)
		})
	}
}

func TestAnInterruptedEventHasNoNeighboursOnATopicThatAnswers(t *testing.T) {
	play(t, "", func(s *scene) {
		s.BatchSize = 10
		s.prove()
		items := s.fresh(4)
		items[0].Interrupted, items[1].Interrupted = true, true
		s.read(items...)
		s.want("events of the first attempt", len(s.begin().Events), 1)
		s.want("events of the second attempt", len(s.begin().Events), 2)
		s.want("a third attempt begins", s.begin() != nil, false)

		s.read(s.fresh(1)...)
		s.want("an ordinary event passes the one that waits", s.begin() != nil, true)
	})
}

func TestARowThatIsNoEventIsGivenUpInItsTurn(t *testing.T) {
	for name, test := range map[string]struct {
		isStrict, isFirst, waits bool
	}{
		"ordinary":         {false, false, false},
		"strict and first": {true, true, false},
		"strict":           {true, false, true}, // it would block an earlier event of its key
	} {
		play(t, name, func(s *scene) {
			items := ofKey(1, 2)
			items[0].Policy.Strict, items[1].Policy.Strict = test.isStrict, test.isStrict
			items[1].Version = 0
			if test.isFirst {
				items = items[1:]
			}
			s.read(items...)
			s.want("it waits", len(s.Unsettled()) == 0, test.waits)
		})
	}

	play(t, "strict events that are valid", func(s *scene) {
		items := ofKey(1, 2)
		items[1].Policy.Strict = true
		s.read(items...)
		s.want("in flight", s.inMemory(), "[1 2]")
	})
}
