package ledger

import (
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// A trial runs beside a probe that hangs, because the calls of only some keys may hang.
func TestAnOpenBreakerAllowsTrialsOnlyIfSingleCallsHang(t *testing.T) {
	for name, test := range map[string]struct {
		failure            Outcome
		took, wait         time.Duration
		workers, batchSize int
		haveFailed         bool // the events that are left
		want               bool
	}{
		"timeouts":       {silent, 0, trialInterval, 2, 1, false, true},
		"slow failures":  {unreachable, trialInterval, trialInterval, 2, 1, false, true},
		"quick failures": {unreachable, 0, trialInterval, 2, 1, false, false},
		"too soon":       {silent, 0, trialInterval / 2, 2, 1, false, false},
		"no worker":      {silent, 0, trialInterval, 1, 1, false, false},
		"batches":        {silent, 0, trialInterval, 2, 10, false, false},
		"nothing new":    {silent, 0, trialInterval, 2, 1, true, false},
	} {
		play(t, name, func(s *scene) {
			s.Workers, s.BatchSize = test.workers, test.batchSize
			failed := s.fresh(breakerThreshold)
			s.read(slices.Clone(failed)...)
			for range failed {
				a := s.begin()
				s.pass(test.took)
				s.end(a, test.failure)
			}
			s.settledAll()
			s.pass(breakerMin)
			if test.haveFailed {
				s.readDue(failed...)
			} else {
				s.read(s.fresh(2)...)
			}

			s.want("a probe begins", s.begin() != nil, true)
			s.pass(test.wait)
			s.want("a trial begins", s.begin() != nil, test.want)
		})
	}
}

func TestAFailedTrialDoesNotCountAsAProbe(t *testing.T) {
	play(t, "", func(s *scene) {
		s.openBreaker(silent)
		s.read(s.fresh(3)...)
		s.pass(breakerMin)
		probe := s.begin()
		s.pass(trialInterval)
		s.try(silent)
		s.want("failures", s.topicFailures(), breakerThreshold)

		s.pass(trialInterval / 2)
		s.want("a second probe begins", s.begin() != nil, false)
		s.end(probe, silent)
		s.want("failures with the probe", s.topicFailures(), breakerThreshold+1)
	})
}

func TestASilentTopicGetsOneTrialAtATimeBeyondItsShare(t *testing.T) {
	for name, test := range map[string]struct {
		hasAnswered bool
		firstTrial  time.Duration
	}{
		"it has answered":       {true, silence + trialInterval},
		"it has never answered": {false, breakerMax},
	} {
		play(t, name, func(s *scene) {
			if test.hasAnswered {
				s.prove()
			}
			s.read(s.fresh(10)...)
			s.begin()
			s.pass(silence)
			s.want("further attempts", len(s.begun(time.Now())), s.share-1)

			s.pass(test.firstTrial - silence - time.Millisecond)
			s.want("early trials", len(s.begun(time.Now())), 0)
			s.pass(time.Millisecond)
			s.want("trials", len(s.begun(time.Now())), 1)
		})
	}
}

func TestABusyConsumerGetsNoMoreThanItsWorkers(t *testing.T) {
	play(t, "", func(s *scene) {
		s.Workers = 6
		s.read(s.fresh(10)...)
		s.Suspend(s.begin())
		s.want("further attempts", len(s.begun(time.Now())), 5)
	})
}

func TestAQuickRefusalEndsASilence(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(s.fresh(10)...)
		s.begin()
		s.pass(silence)
		s.try(refused)
		s.want("attempts", len(s.begun(time.Now())), 8)
	})
}

// probes makes n probes fail, each as soon as it may begin, and returns the seqs of their events.
// The events are due again at once.
func (s *scene) probes(n int, o Outcome) (seqs []int64) {
	for len(seqs) < n {
		s.pass(max(0, time.Until(s.topics["t"].until)))
		e := s.try(o)
		seqs = append(seqs, e.Seq)
		s.readDue(*e.Item)
	}
	return seqs
}

func TestProbesRotate(t *testing.T) {
	for name, test := range map[string]struct {
		failure Outcome
		want    string
	}{
		"the newest comes first":     {unreachable, "[104 104 103 102 101]"},
		"calls that hang take turns": {silent, "[104 101 102 103 104]"},
	} {
		play(t, name, func(s *scene) {
			s.readDue(s.openBreaker(test.failure)...)
			s.read(s.fresh(1)...)
			s.want("probes", s.probes(5, test.failure), test.want)
		})
	}
}

// New events that fail would otherwise keep the older ones from ever being probed.
func TestTheEventsThatWaitedLongestGetExtraProbes(t *testing.T) {
	play(t, "", func(s *scene) {
		failed := s.openBreaker(unreachable)
		s.readDue(failed[0])
		s.read(s.fresh(3)...) // 104 to 106
		for _, want := range [][]int64{{101, 106}, {104, 105}} {
			s.pass(extraInterval)
			var got []int64
			attempts := s.begun(time.Now())
			for _, a := range attempts {
				got = append(got, s.end(a, unreachable).Seq)
			}
			s.want("the extra probe and the regular one", got, want)
		}
	})
}

func TestAFullTopicKeepsOnlyBetterProbes(t *testing.T) {
	refusedBefore, interrupted := item(25, "x", "t"), item(25, "x", "t")
	refusedBefore.Attempts, interrupted.Interrupted = 1, true
	full := []eventstore.Item{
		item(10, "a", "t"), item(20, "b", "t"), item(30, "c", "t"), item(40, "d", "t"),
		item(50, "e", "t"),
	}
	for name, test := range map[string]struct {
		read             eventstore.Item
		ifOpen, ifSilent bool // it is kept
	}{
		"older than all":         {item(5, "x", "t"), true, true},
		"among the others":       {item(25, "x", "t"), true, false},
		"newer than all":         {item(60, "x", "t"), true, false},
		"newer, without a key":   {item(60, "", "t"), true, false},
		"behind one of its key":  {item(60, "e", "t"), false, false},
		"the only refused one":   {refusedBefore, true, true},
		"the only dangerous one": {interrupted, true, true},
	} {
		play(t, name+" at an open breaker", func(s *scene) {
			s.openBreaker(unreachable)
			s.read(full...)
			s.read(test.read)
			s.want("it is kept", slices.Contains(s.inMemory(), test.read.Seq), test.ifOpen)
		})
		play(t, name+" at a silent topic", func(s *scene) {
			s.read(s.fresh(1)...)
			s.begin()
			s.read(full...)
			s.pass(silence)
			s.read(test.read)
			s.want("it is kept", slices.Contains(s.inMemory(), test.read.Seq), test.ifSilent)
		})
	}

	play(t, "one that has failed is no better than untried ones", func(s *scene) {
		failed := s.openBreaker(unreachable)
		s.readDue(failed[0])
		s.read(full...)
		s.read(failed[1])
		s.want("in memory", s.inMemory(), "[10 20 30 40 50 101]")
	})

	play(t, "dangerous events are probed oldest first", func(s *scene) {
		s.openBreaker(unreachable)
		s.read(append(slices.Clone(full), interrupted)...)
		older, newer := item(24, "y", "t"), item(26, "z", "t")
		older.Interrupted, newer.Interrupted = true, true
		s.read(older, newer)
		s.want("the older one is kept", slices.Contains(s.inMemory(), 24), true)
		s.want("the newer one is kept", slices.Contains(s.inMemory(), 26), false)
	})

	play(t, "an event without a key waits for a silent topic too", func(s *scene) {
		s.read(s.fresh(20)...)
		s.begin()
		s.pass(silence)
		s.read(item(200, "", "t"))
		s.want("it is kept", slices.Contains(s.inMemory(), 200), false)
	})

	play(t, "a silent topic does not probe", func(s *scene) {
		s.read(s.fresh(1 + breakerWaiting)...)
		s.begin()
		s.pass(silence)
		before := s.inMemory()
		s.read(item(200, "x", "t"), item(201, "", "t"))
		s.want("in memory", s.inMemory(), before)
	})

	play(t, "the oldest event outlasts newer probes", func(s *scene) {
		s.openBreaker(unreachable)
		s.read(s.fresh(10)...) // 104 to 113
		s.want("in memory", s.inMemory(), "[104 110 111 112 113]")
	})

	play(t, "an event that was charged is not kept", func(s *scene) {
		s.openBreaker(unreachable)
		s.read(full...)
		read := eventstore.ReadResult{Items: []eventstore.Item{item(60, "x", "t")}}
		s.Accept(s.plan(), read, map[int64]bool{60: true})
		s.want("it is kept", slices.Contains(s.inMemory(), 60), false)
	})

	play(t, "a silent topic first works off a long queue", func(s *scene) {
		s.read(s.fresh(20)...)
		s.begin()
		s.pass(silence)
		s.read(item(5, "x", "t"))
		s.want("an older event is kept", slices.Contains(s.inMemory(), 5), false)
		s.want("events in memory", len(s.inMemory()), 20)
	})
}

func TestTrialsOfSingleCallsBringTheSweepForward(t *testing.T) {
	for name, test := range map[string]struct {
		failure           Outcome
		events, batchSize int
		want              bool
	}{
		"calls hang":          {silent, 20, 1, true},
		"calls fail quickly":  {unreachable, 20, 1, false},
		"nothing was dropped": {silent, 2, 1, false},
		"batches":             {silent, 20, 10, false},
	} {
		play(t, name, func(s *scene) {
			s.BatchSize = test.batchSize
			s.openBreaker(test.failure)
			s.read(s.fresh(test.events)...)
			s.pass(breakerMin)
			s.begin()
			s.pass(earlySweepPeriod)
			s.want("it sweeps", s.rewinds(), test.want)
		})
	}

	play(t, "a topic is silent", func(s *scene) {
		s.read(s.fresh(6)...)
		s.begin()
		s.pass(silence)
		s.read(s.fresh(1)...) // there is no room for it
		s.begin()
		s.pass(earlySweepPeriod)
		s.want("it sweeps", s.rewinds(), true)
	})
}

func TestAnOpenBreakerWithoutEventsIsForgotten(t *testing.T) {
	// search lets the breaker look for an event, and has the read end as given.
	search := func(s *scene, end eventstore.ReadEnd) {
		s.openBreaker(unreachable)
		s.pass(askAfter)
		s.want("it searches before the failed events are due", s.rewinds(), false)
		s.pass(breakerMin)
		s.want("it searches", s.rewinds(), true)
		s.pass(sweepPeriod) // the sweep that decides begins after the search
		s.Accept(s.plan(), eventstore.ReadResult{Ends: []eventstore.ReadEnd{end}}, nil)
		s.pass(sweepPeriod/2 - time.Second)
		s.plan()
		s.want("it is open soon after the sweep", s.Figures().Open, true)
		s.pass(time.Second)
		s.plan()
	}
	play(t, "the sweep finds nothing", func(s *scene) {
		search(s, eventstore.ReadEnd{Seq: 200})
		s.want("it is open", s.Figures().Open, false)
	})
	play(t, "the sweep has more to read", func(s *scene) {
		search(s, eventstore.ReadEnd{Seq: 200, More: true})
		s.want("it is open", s.Figures().Open, true)
	})

	for name, prepare := range map[string]func(*scene){
		"a closed breaker": func(s *scene) { s.prove() },
		"an event in memory": func(s *scene) {
			s.openBreaker(unreachable)
			s.read(s.fresh(1)...)
		},
		"a running probe": func(s *scene) {
			s.openBreaker(unreachable)
			s.read(s.fresh(1)...)
			s.pass(breakerMin)
			s.begin()
		},
	} {
		play(t, name, func(s *scene) {
			prepare(s)
			s.pass(2 * askAfter)
			s.want("it searches", s.rewinds(), false)
		})
	}
}

func TestASweepForgetsOnlyIdleTopics(t *testing.T) {
	for name, test := range map[string]struct {
		prepare     func(*scene)
		isForgotten bool
	}{
		"idle":    {func(s *scene) { s.try(acknowledged) }, true},
		"waiting": {func(*scene) {}, false},
		"running": {func(s *scene) { s.begin() }, false},
		"failing": {func(s *scene) { s.try(unreachable) }, false},
	} {
		play(t, name, func(s *scene) {
			s.read(s.fresh(1)...)
			test.prepare(s)
			s.pass(sweepPeriod)
			s.plan()
			s.want("it is forgotten", len(s.topics) == 0, test.isForgotten)
		})
	}
}
