package outboxkafka

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/progress"
)

// fetched returns what a client reads of a partition whose messages all have one key.
func fetched(t *testing.T, from, to int64) kgo.FetchPartition {
	var f kgo.FetchPartition
	for offset := from; offset < to; offset++ {
		r, err := recordOf(&outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: "k"})
		if err != nil {
			t.Fatal(err)
		}
		r.Offset = offset
		f.Records = append(f.Records, r)
	}
	return f
}

// TestLargeMessagesPauseAPartition long before there are many of them, until half is handed out.
func TestLargeMessagesPauseAPartition(t *testing.T) {
	t.Parallel()
	p := newPartition(place{"orders", 0}, kmsg.OffsetFetchResponseGroupTopicPartition{},
		slog.New(slog.DiscardHandler))
	const maxFetchedBytes = 8 << 20
	f := fetched(t, 0, 10)
	for _, r := range f.Records {
		r.Value = make([]byte, maxFetchedBytes/8)
	}
	p.receive(f)
	for _, c := range []struct {
		handedOut         int
		before, hasEnough bool
	}{{0, false, true}, {4, true, true}, {2, true, false}} {
		p.take(c.handedOut)
		if got := p.hasEnough(c.before, maxFetchedBytes); got != c.hasEnough {
			t.Errorf("once %d more were handed out: got %v", c.handedOut, got)
		}
	}
}

// TestTheKeyOfAnEventDecides, wherever its producer put it: what follows an event that waits is of
// its key, and most of it is left in the log.
func TestTheKeyOfAnEventDecides(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*kgo.Record){
		"only the record's": func(r *kgo.Record) {
			r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool {
				return h.Key == "ce_partitionkey"
			})
		},
		"only the attribute": func(r *kgo.Record) { r.Key = nil },
		"two":                func(r *kgo.Record) { r.Key = binary.AppendVarint(nil, r.Offset) },
	} {
		p := newPartition(place{"orders", 0}, kmsg.OffsetFetchResponseGroupTopicPartition{},
			slog.New(slog.DiscardHandler))
		f := fetched(t, 0, 3*maxWaiting)
		for _, r := range f.Records {
			change(r)
		}
		p.receive(f)
		first, _ := p.take(1)
		_ = first[0].Nack(t.Context(), time.Hour)
		successors, _ := p.take(3 * maxWaiting)
		if key := first[0].event.Key; key != "k" || len(successors) > maxWaiting {
			t.Errorf("%s: the event's key is %q, and %d successors are in memory", name, key,
				len(successors))
		}
	}
}

// TestWhatWasUnderWayIsDroppedWhenTheLogIsReadAgain: it comes again, behind what was left.
func TestWhatWasUnderWayIsDroppedWhenTheLogIsReadAgain(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	p := newPartition(place{"orders", 0}, kmsg.OffsetFetchResponseGroupTopicPartition{},
		slog.New(slog.DiscardHandler))
	const end = 3 * maxWaiting
	p.receive(fetched(t, 0, end))
	first, _ := p.take(1)
	_ = first[0].Nack(ctx, time.Hour)
	successors, _ := p.take(end)
	for _, r := range append(first, successors...) {
		_ = r.Ack(ctx)
	}
	if more, _ := p.take(end); len(more) > 0 || len(successors) > maxWaiting {
		t.Fatalf("%d messages in memory, and then %d", len(successors), len(more))
	}
	p.receive(fetched(t, end, end+1))
	left := int64(1 + len(successors))
	if from, ok := p.readAgain(); !ok || from.Offset != left {
		t.Fatalf("reads again from %d, %v, want %d", from.Offset, ok, left)
	}
	p.receive(fetched(t, left, end+1))
	rest, _ := p.take(end)
	if int64(len(rest)) != end+1-left || rest[0].offset != left {
		t.Errorf("got %d messages, want all from %d to %d", len(rest), left, end)
	}
}

// TestWhatADeadMemberHadIsDeliveredAgain says so of as many messages as can have been delivered and
// not committed: a commit comes as soon as there are half of them.
func TestWhatADeadMemberHadIsDeliveredAgain(t *testing.T) {
	t.Parallel()
	p := newPartition(place{"orders", 0}, kmsg.OffsetFetchResponseGroupTopicPartition{},
		slog.New(slog.DiscardHandler))
	commitSoon := make(chan struct{}, 1)
	p.commitSoon = commitSoon
	p.receive(fetched(t, 0, maxRedelivered+1))
	all, _ := p.take(maxRedelivered + 1)
	for i, r := range all {
		if got, want := r.delivery().Redelivered, i < maxRedelivered; got != want {
			t.Fatalf("message %d was delivered before: %v, want %v", i, got, want)
		}
		_ = r.Ack(t.Context())
		if i == maxRedelivered/2 && len(commitSoon) == 0 {
			t.Errorf("no commit after %d messages", i+1)
		}
	}
}

// An older release could not decode the event, and committed it under the record's key.
func TestMessagePendingUnderItsRecordKeyIsDelivered(t *testing.T) {
	t.Parallel()
	older := progress.Resume(0, "", maxWaiting)
	older.Read(0, progress.KeyOf([]byte("record"), 0))
	_, metadata := older.Commit()
	p := newPartition(place{"orders", 0},
		kmsg.OffsetFetchResponseGroupTopicPartition{Metadata: &metadata},
		slog.New(slog.DiscardHandler))
	f := fetched(t, 0, 1)
	f.HighWatermark, f.Records[0].Key = 1, []byte("record")
	p.receive(f)
	if all, _ := p.take(1); len(all) != 1 {
		t.Error("the pending message was skipped")
	}
}
