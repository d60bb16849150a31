package ledger

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

var refusal = Outcome{Result: Refused, Err: errors.New("refused")}

func TestOnlyAFailureLetsAnotherTopicPass(t *testing.T) {
	crowded, notTried := refusal, Outcome{Result: NotTried}
	crowded.IsCrowded = true
	for name, c := range map[string]struct {
		outcome Outcome
		passes  bool
	}{"refused": {refusal, true}, "crowded": {crowded, false}, "not tried": {notTried, false}} {
		play(t, name, func(s *scene) {
			s.read(item(1, "a", "t"), item(2, "a", "other"))
			first := s.begin()
			s.want("a second attempt", s.begin() != nil, false)
			s.end(first, c.outcome)
			s.want("the other topic passes", s.begin() != nil, c.passes)

			// The stored row has an error either way.
			stored := notDue(item(1, "a", "t"))
			stored.HasFailed = true
			s.pass(recheckPeriod)
			s.RecheckHeads(time.Now())
			s.AcceptResumed(s.Resumable(), []eventstore.Item{stored}, nil, time.Now())
			s.want("the lane is failing", s.isFailing(s.shards[0].lanes["a"][0]), c.passes)
		})
	}
}

func TestADelayHoldsOtherTopicsUnlessItIsARetry(t *testing.T) {
	for name, hasFailed := range map[string]bool{"delay": false, "retry": true} {
		play(t, name, func(s *scene) {
			head := notDue(item(1, "a", "t"))
			head.HasFailed = hasFailed
			s.read(head, item(2, "a", "other"))
			s.want("the other topic passes", s.begin() != nil, hasFailed)
		})
	}
}

func TestOneReadResumesAllTopicsOfAKey(t *testing.T) {
	play(t, "after a delay", func(s *scene) {
		items := []eventstore.Item{
			item(1, "a", "t"), item(2, "a", "other"), item(3, "a", "t"), item(4, "a", "other"),
		}
		read := eventstore.ReadResult{
			Items: append([]eventstore.Item{notDue(items[0])}, items[1:]...),
			Ends:  []eventstore.ReadEnd{{Seq: math.MaxInt64}}, // as on MySQL
		}
		s.Accept(s.plan(), read, nil)
		s.readDue(items[0])
		s.try(Outcome{Result: Acknowledged})

		r := s.Resumable()
		s.want("reads", len(r.Keys), 1)
		s.AcceptResumed(r, items[1:], nil, time.Now())
		for _, want := range items[1:] {
			s.want("the next event", s.try(Outcome{Result: Acknowledged}).Seq, want.Seq)
		}
	})
}
