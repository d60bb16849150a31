package ledger

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func doubtful(o Outcome) Outcome {
	o.Doubtful = true
	return o
}

func retryAfter(o Outcome, d time.Duration) Outcome {
	o.RetryAfter = d
	return o
}

// Each story lists the outcomes of successive attempts. Those with the prefix "other-" are of new
// events, and the rest are of one event. The test checks what the last outcome costs.
func TestAFailureCountsAgainstTheEventOnlyIfOthersSucceed(t *testing.T) {
	outcomes := map[string]Outcome{
		"ok": acknowledged, "refused": refused, "down": unreachable, "silent": silent,
		"closed":   {Result: Unreachable, Err: errAttempt, GaveUp: true},
		"refused?": doubtful(refused), "down?": doubtful(unreachable),
		"impossible?": doubtful(impossible),
	}
	type cost struct {
		attempts      int32
		topicFailures int
		isDead        bool
	}
	for story, want := range map[string]cost{
		"down":                    {topicFailures: 1},
		"other-ok down":           {topicFailures: 1},
		"other-ok down down":      {topicFailures: 2},
		"down other-ok down":      {},
		"silent other-ok down":    {},
		"down other-ok closed":    {topicFailures: 1},
		"silent other-ok silent":  {topicFailures: 1},
		"refused other-ok down":   {topicFailures: 1},
		"down other-refused down": {topicFailures: 1},

		"refused?":                               {},
		"refused? refused? refused?":             {},
		"refused? other-ok refused?":             {attempts: 1},
		"other-refused? other-refused? refused?": {topicFailures: 1},
		"down?":                                  {topicFailures: 1},
		"down? other-ok down?":                   {attempts: 1},
		"down? other-ok down? down?":             {},
		"impossible?":                            {},
		"impossible? other-ok impossible?":       {attempts: 1, isDead: true},

		// The failure of a probe keeps the breaker open.
		"down down down refused?":                             {topicFailures: 4},
		"down other-ok other-down other-down other-down down": {topicFailures: 4},
	} {
		play(t, story, func(s *scene) {
			var last *Event
			for step := range strings.FieldsSeq(story) {
				name, isOther := strings.CutPrefix(step, "other-")
				if isOther {
					s.read(s.fresh(1)...)
				} else {
					s.readDue(item(1, "", "t"))
				}
				last = s.try(outcomes[name])
				s.pass(2 * breakerMin)
			}
			s.want("cost", cost{last.Attempts, s.topicFailures(), last.Verdict == Dead}, want)
		})
	}
}

func TestAnAnswerDecidesWhatBecomesOfAnEventAndItsKey(t *testing.T) {
	held := Outcome{Result: Refused, Err: errAttempt, Held: true}
	insisted := Outcome{Result: Refused, Err: errAttempt, Policy: relayed.Policy{Blocks: true}}
	strict, keyless := eventstore.Policy{Strict: true},
		eventstore.Policy{Strict: true, Unordered: true}
	last := testConfig.MaxAttempts - 1
	for name, test := range map[string]struct {
		outcome  Outcome
		policy   eventstore.Policy
		verdict  Verdict
		delay    time.Duration
		holdsKey bool
	}{
		"last refusal":         {refused, eventstore.Policy{}, Dead, 0, false},
		"a consumer insists":   {insisted, eventstore.Policy{}, Retried, 0, true},
		"strict":               {refused, strict, Blocking, 0, true},
		"strict but unordered": {refused, keyless, Dead, 0, false},
		"not tried":            {Outcome{Result: NotTried}, strict, Untried, 0, true},
		"held":                 {held, strict, Retried, testConfig.MaxRetryDelay, true},
		"held for a time":      {retryAfter(held, time.Minute), strict, Retried, time.Minute, true},
		"held and unordered":   {held, keyless, Retried, testConfig.MaxRetryDelay, false},
	} {
		play(t, name, func(s *scene) {
			items := ofKey(1, 2)
			items[0].Policy, items[0].Attempts = test.policy, last
			s.read(items...)
			e := s.try(test.outcome)
			s.want("verdict", e.Verdict, test.verdict)
			s.want("delay", e.Delay, test.delay)
			s.want("the key's next event waits", s.begin() == nil, test.holdsKey)
		})
	}
}

// The batch has two events, so that no single event is blamed for a silence.
func TestAnUnansweredBatchWaitsForItsTopicUnlessItOnlyTimedOut(t *testing.T) {
	for name, test := range map[string]struct {
		outcome                     Outcome
		answersOthers, isTopicFault bool
	}{
		"silent":                    {silent, false, true},
		"unreachable":               {unreachable, false, true},
		"silent beside answers":     {silent, true, false},
		"unreachable beside others": {unreachable, true, true},
	} {
		play(t, name, func(s *scene) {
			s.BatchSize = 2
			s.prove()
			s.read(s.fresh(3)...)
			batch := s.begin()
			if test.answersOthers {
				s.try(acknowledged)
			}

			e := s.end(batch, retryAfter(test.outcome, time.Hour))
			s.want("it counts against the topic", s.topicFailures() == 1, test.isTopicFault)
			s.want("it waits as the broker asked", e.Delay == time.Hour, test.isTopicFault)
			s.want("it has a delay", e.Delay > 0, true)
		})
	}
}

func TestAProbeThatTimesOutAsItsTopicReturnsCostsNoAttempt(t *testing.T) {
	play(t, "", func(s *scene) {
		s.openBreaker(silent)
		s.read(s.fresh(2)...)
		s.pass(breakerMin)
		probe := s.begin()
		s.pass(trialInterval)
		s.try(acknowledged)
		s.want("attempts", s.end(probe, silent).Attempts, 0)
	})
}

func TestEachEventOfAnAttemptHasAnOutcome(t *testing.T) {
	for _, n := range []int{1, 2, 3} {
		outcomes := (&Attempt{Events: make([]*Event, n)}).NotTried()
		if len(outcomes) != n || outcomes[n-1].Result != NotTried {
			t.Errorf("got %v for %d events", outcomes, n)
		}
	}
}

func TestAnOutageIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var opened, gaveUp, closed int
		c := testConfig
		c.Workers = 1
		c.Report = func(change TopicChange) {
			switch {
			case change.GaveUp:
				gaveUp++
			case change.Err != nil:
				opened++
			default:
				closed++
			}
		}
		attempts := 0
		l := staffed(t, c, keyed(breakerThreshold+3), func(*Event) Outcome {
			if attempts++; attempts > breakerThreshold+2 {
				return acknowledged
			}
			return Outcome{Result: Unreachable, Err: errAttempt, GaveUp: true}
		})

		time.Sleep(time.Minute)
		synctest.Wait()
		if opened != 1 || gaveUp != 1 || closed != 1 || l.Figures().Open {
			t.Errorf("got %d reports of an outage, %d of a closed publisher and %d of a recovery, "+
				"want one of each", opened, gaveUp, closed)
		}
	})
}
