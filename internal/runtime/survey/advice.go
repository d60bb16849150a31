package survey

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// adviceLag is the lag from which a consumer counts as behind.
const adviceLag = 1000

// singleTimes are the summed times of messages that each had a transaction.
type singleTimes struct{ total, handler, commit time.Duration }

// AppliedSingly implements env.Reporter.
func (r *Reporter) AppliedSingly(consumer string, total, handler, commit time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.process.Consumers[consumer]; s != nil {
		s.spent.total += total
		s.spent.handler += handler
		s.spent.commit += commit
	}
}

// isCommitBound reports whether batches would have saved much of a period. Only messages that are
// in progress together can share a batch, so the backlog of a single key would gain nothing.
func (t singleTimes) isCommitBound(seconds float64) bool {
	return t.total.Seconds() >= 2*seconds && t.commit >= t.handler/2
}

// Advice is a change that would speed up work. Unlike a Problem, it needs no operator's attention.
type Advice struct {
	Subject string `json:"subject"`
	Text    string `json:"text"`
}

// Advice suggests batches for the consumers that are behind because of their commits.
func (s *Survey) Advice() (all []Advice) {
	lags := map[string]int{}
	for _, p := range s.Processes {
		for name, c := range p.Consumers {
			if p.State() == "running" && c.CommitBound && c.Lag != nil && *c.Lag >= adviceLag {
				lags[name] = max(lags[name], *c.Lag)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(lags)) {
		all = append(all, Advice{"consumer " + name, fmt.Sprintf("%d messages behind, and commits "+
			"take much of the time; try batch: 100 in the catalogue", lags[name])})
	}
	return all
}
