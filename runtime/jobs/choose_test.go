package jobs

import (
	"context"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// changingQueue answers each read of candidates with its next page.
type changingQueue struct {
	jobstore.Statements
	pages [][]jobstore.Candidate
}

func (q *changingQueue) Candidates(context.Context, jobstore.Claim) ([]jobstore.Candidate, error) {
	page := q.pages[0]
	q.pages = q.pages[1:]
	return page, nil
}

func (*changingQueue) Heads(context.Context, string, []jobstore.Ref) ([]jobstore.Ref, error) {
	return nil, nil
}

func (*changingQueue) Move(context.Context, []jobstore.Ref, jobstore.Move) ([]int64, error) {
	return nil, nil
}

func TestClaimStartsOneJobOfAKeyWhenAnEarlierJobAppearsBetweenItsReads(t *testing.T) {
	job := func(seq int64, blocked bool) jobstore.Candidate {
		return jobstore.Candidate{Seq: seq, Key: "a", Blocked: blocked}
	}
	c := choice{claim: jobstore.Claim{Limit: 2}, s: &changingQueue{pages: [][]jobstore.Candidate{
		{job(2, false), job(3, true)},
		{job(2, true), job(3, true), job(1, false)},
	}}}
	seqs, _, err := c.choose(t.Context())
	if err != nil || !slices.Equal(seqs, []int64{1}) {
		t.Errorf("choose = %v, %v; want only job 1", seqs, err)
	}
}
