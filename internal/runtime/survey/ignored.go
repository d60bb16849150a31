package survey

import (
	"cmp"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// IgnoredCount is the number of messages of one kind that a consumer has ignored.
type IgnoredCount struct {
	env.Ignored
	Messages int64 `json:"messages"`
}

// Producers choose types and topics, so a consumer's further kinds are counted as otherTypes.
const (
	maxIgnoredKinds, maxIgnoredText = 50, 200
	otherTypes                      = "(other types)"
)

// addIgnored adds n to its kind in all.
func addIgnored(all []IgnoredCount, n IgnoredCount) []IgnoredCount {
	kinds := 0
	for i := range all {
		if all[i].Ignored == n.Ignored {
			all[i].Messages += n.Messages
			return all
		}
		if all[i].Consumer == n.Consumer {
			kinds++
		}
	}
	other := env.Ignored{Consumer: n.Consumer, Type: otherTypes}
	if kinds >= maxIgnoredKinds && n.Ignored != other {
		return addIgnored(all, IgnoredCount{other, n.Messages})
	}
	return append(all, n)
}

// Ignored adds n to the count of the messages that a consumer has ignored.
func (r *Reporter) Ignored(kind env.Ignored, n int64) {
	for _, text := range []*string{&kind.Topic, &kind.Type} {
		*text = eventstore.Text((*text)[:min(len(*text), maxIgnoredText)])
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process.Ignored = addIgnored(r.process.Ignored, IgnoredCount{kind, n})
}

// Ignored returns the sums of the processes' counts, by consumer and then largest first.
func (s *Survey) Ignored() (all []IgnoredCount) {
	for _, p := range s.Processes {
		for _, n := range p.Ignored {
			if n.Messages > 0 {
				all = addIgnored(all, n)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b IgnoredCount) int {
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), cmp.Compare(b.Messages, a.Messages))
	})
	return all
}
