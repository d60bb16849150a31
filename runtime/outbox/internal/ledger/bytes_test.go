package ledger

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

const mebibyte = 1 << 20

// omitting returns items as a read does that has left out their payloads of a mebibyte.
func omitting(items ...eventstore.Item) []eventstore.Item {
	for i := range items {
		items[i].Omitted = mebibyte
	}
	return items
}

func TestAttemptsLoadNoMoreThanFitsIntoMemory(t *testing.T) {
	play(t, "", func(s *scene) {
		s.prove()
		s.read(omitting(s.fresh(40)...)...)
		s.want("bytes before any attempt", s.bytes, 0)

		attempts := s.begun(time.Now())
		s.want("attempts", len(attempts), 16)
		s.end(attempts[0], acknowledged)
		s.want("attempts before the settle", len(s.begun(time.Now())), 0)
		s.settledAll()
		s.want("attempts after the settle", len(s.begun(time.Now())), 1)
	})
}

func TestATopicThatFillsTheMemoryStopsNoOther(t *testing.T) {
	play(t, "", func(s *scene) {
		s.prove()
		s.read(omitting(s.fresh(40)...)...)
		s.begun(time.Now())

		s.read(omitting(item(201, "a", "other"), item(202, "b", "other"))...)
		s.want("topic", s.end(s.begin(), acknowledged).Topic, "other")
		s.want("further attempts", len(s.begun(time.Now())), 0)
	})
}

func TestAPayloadIsDroppedIfAttemptsHaveTakenItsRoomDuringTheRead(t *testing.T) {
	play(t, "", func(s *scene) {
		s.prove()
		s.read(omitting(s.fresh(16)...)...)
		p := s.plan()
		s.begun(time.Now())

		s.Accept(p, eventstore.ReadResult{Items: withPayloads(s.fresh(1), 1000)}, nil)
		s.want("bytes", s.bytes, s.MaxBytes)
		s.want("omitted", s.shards[0].flight[s.lastSeq].Omitted, 1000)
	})
}

func TestBatchesShareTheMemory(t *testing.T) {
	play(t, "", func(s *scene) {
		s.BatchSize = 256
		s.prove()
		s.read(omitting(s.fresh(40)...)...)

		var sizes []int
		for _, a := range s.begun(time.Now()) {
			sizes = append(sizes, len(a.Events))
		}
		s.want("batches", sizes, []int{4, 4, 4, 4})
	})
}

func TestOnlyASweepPastSkippedEventsReadsNoPayloads(t *testing.T) {
	play(t, "", func(s *scene) {
		s.pass(sweepPeriod)
		s.want("without held keys", s.plan().Bytes, s.MaxBytes)

		held := []eventstore.Item{notDue(item(1, "a", "t")), item(2, "a", "t")}
		s.read(held...)
		s.pass(sweepPeriod)
		s.want("with a held key", s.plan().Bytes, 0)
		s.read(held...)
		s.want("after the sweep", s.plan().Bytes, s.MaxBytes)
	})
}

func TestHeadsAreRecheckedInOrderAndWithoutPayloads(t *testing.T) {
	play(t, "", func(s *scene) {
		s.read(notDue(item(1, "c", "t")), notDue(item(2, "a", "t")), notDue(item(3, "d", "t")),
			notDue(item(4, "b", "t")))
		s.RecheckHeads(time.Now().Add(recheckPeriod))
		s.want("reads", s.keyReads(), "[c1 a2 d3 b4]")
		s.want("bytes", s.Resumable().Bytes, 0)
	})
}
