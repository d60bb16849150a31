package checkpoint

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

var stored = []Entry{
	{Shard: 3, Fence: 7, Serial: 300, Until: time.Unix(1_800_000_000, 0), Flags: Lost | Formatted,
		Marks: []Mark{
			{Position{Log: "a", Partition: 1, Offset: 1 << 40, Index: 2, Checksum: 0xfffffff0}, 9},
			{Position{Log: "b", Offset: 5}, 9},
		}},
	{Shard: 0, Until: time.Unix(0, 0)},
	{Shard: 1, Until: time.Unix(0, 0), Marks: []Mark{{Position{Log: "a", Offset: 6}, 9}}},
}

// These bytes are those of release 0.10.
const storedHex = "010307ac0280a4a7da060502000901610180808080802002f0ffffff0f0109016200050000" +
	"0000000000000100000000010000060000"

func TestStoredFormatNeverChanges(t *testing.T) {
	if got := hex.EncodeToString(Encode(stored)); got != storedHex {
		t.Errorf("got %s, want %s", got, storedHex)
	}
	data, _ := hex.DecodeString(storedHex)
	if got, err := Decode(data); err != nil || !reflect.DeepEqual(got, stored) {
		t.Errorf("got %v and %v, want %v", got, err, stored)
	}
}

func FuzzDecodeAcceptsOnlyWhatItCanEncodeAgain(f *testing.F) {
	whole := Encode(stored)
	for n := range whole {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, err := Decode(data)
		if again, _ := Decode(Encode(entries)); err == nil && len(again) != len(entries) {
			t.Errorf("got %d entries, want %d", len(again), len(entries))
		}
	})
}

func rowAt(seconds int, entries ...Entry) eventstore.Checkpoint {
	return eventstore.Checkpoint{
		ID: uuid.New(), Topic: "orders", BeganAt: time.Unix(int64(seconds), 0),
		Positions: Encode(entries),
	}
}

func TestFormerOwnerDoesNotHideANewerEntry(t *testing.T) {
	history := Histories([]eventstore.Checkpoint{
		rowAt(0, Entry{Fence: 2, Serial: 1}), rowAt(5, Entry{Fence: 1, Serial: 9}),
		rowAt(9, Entry{Fence: 2, Serial: 2}),
	})["orders"][0]

	var began []int64
	for _, e := range history {
		began = append(began, e.BeganAt.Unix())
	}
	if want := []int64{9, 0, 5}; !slices.Equal(began, want) {
		t.Errorf("the entries began at %v, want %v", began, want)
	}
}

func TestThinKeepsEachShardsNewestEntryAndTheEarliestTime(t *testing.T) {
	later := rowAt(1, Entry{})
	later.Positions = []byte{format + 1}
	rows := []eventstore.Checkpoint{
		rowAt(0, Entry{Shard: 1, Serial: 1, Flags: Unretained | Lost}, Entry{Shard: 2, Serial: 2}),
		rowAt(10, Entry{Shard: 1, Serial: 3}),
		rowAt(990, Entry{Shard: 1, Serial: 4}), rowAt(1000, Entry{Shard: 1, Serial: 5}),
		rowAt(20, Entry{Shard: 3, Serial: 6}), later,
	}

	changes := Thin(rows)
	if len(changes.Save) != 1 || !reflect.DeepEqual(changes.Delete, rows[:2]) {
		t.Fatalf("got %d new rows in place of %v, want one in place of the first two",
			len(changes.Save), changes.Delete)
	}
	got := Histories(changes.Save)["orders"]
	start := time.Unix(0, 0)
	want := History{
		1: {{Shard: 1, Serial: 3, Flags: Unretained, Until: start, BeganAt: start}},
		2: {{Shard: 2, Serial: 2, Until: start, BeganAt: start}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
