package progress_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/progress"
)

// sample has one key per offset, with "-" for none. Offsets 2, 4 and 6 are unhandled.
const sample = "bb-bababb"

// These are the metadata that releases have committed for sample, at offset 2. Brokers keep such
// metadata, so never change a constant. If the format changes, add one.
const (
	releasedMetadata = "outboxgen1:BwAAAsT83sUO"         // release 0.1
	stampedMetadata  = "outboxgen1:BwCCgICAIAAAAsT83sUO" // from release 0.2
)

func sampleKey(offset int) string { return strings.Trim(sample[offset:offset+1], "-") }

func sampleProgress() *progress.Partition {
	p := progress.Resume(0, "", 100)
	for _, offset := range read(p, 0, len(sample), sampleKey) {
		if sampleKey(offset) == "b" {
			p.Handled(int64(offset), progress.KeyOf([]byte("b"), 0))
		}
	}
	return p
}

func TestTodaysMetadataIsRecorded(t *testing.T) {
	t.Parallel()
	if offset, got := sampleProgress().Commit(); offset != 2 || got != stampedMetadata {
		t.Errorf("got %q at offset %d, want %q at 2; record a new format beside the released ones",
			got, offset, stampedMetadata)
	}
}

func TestResumeDeliversUnhandledMessages(t *testing.T) {
	t.Parallel()
	_, current := sampleProgress().Commit()
	for name, c := range map[string]struct {
		offset   int
		metadata string
		want     []int
	}{
		"current":           {2, current, []int{2, 4, 6}},
		"released":          {2, releasedMetadata, []int{2, 4, 6}},
		"stamped":           {2, stampedMetadata, []int{2, 4, 6}},
		"stamped, raised":   {4, stampedMetadata, []int{4, 5, 6, 7, 8}},
		"current, lowered":  {1, current, []int{1, 2, 3, 4, 5, 6, 7, 8}},
		"released, lowered": {1, releasedMetadata, []int{1, 2, 3, 4, 5, 6, 7, 8}},
		"current, raised":   {4, current, []int{4, 5, 6, 7, 8}},
		"damaged":           {2, current[:len(current)-2], []int{2, 3, 4, 5, 6, 7, 8}},
	} {
		p := progress.Resume(int64(c.offset), c.metadata, 100)
		if got := read(p, c.offset, len(sample), sampleKey); !slices.Equal(got, c.want) {
			t.Errorf("%s: delivered %v, want %v", name, got, c.want)
		}
	}
}

func TestCommitWithinAnyLimitSkipsNothing(t *testing.T) {
	t.Parallel()
	for limit := range 60 {
		offset, metadata := sampleProgress().CommitWithin(limit)
		got := read(progress.Resume(offset, metadata, 100), int(offset), len(sample), sampleKey)
		got = slices.DeleteFunc(got, func(offset int) bool { return sampleKey(offset) == "b" })
		if len(metadata) > limit || !slices.Equal(got, []int{2, 4, 6}) {
			t.Errorf("limit %d: metadata %q delivers %v, want 2, 4, 6", limit, metadata, got)
		}
	}
}
