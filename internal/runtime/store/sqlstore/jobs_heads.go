package sqlstore

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// Heads implements jobstore.Statements. One statement finds the first blocked job of each key,
// whoever its tenant is, because a runner of release 0.9 blocks a job behind any tenant's. A
// further statement is needed only if that job may hide those of another tenant.
func (q JobStatements) Heads(
	ctx context.Context, queue string, after []jobstore.Ref,
) (heads []jobstore.Ref, _ error) {
	keys := convert.Map(after, func(j jobstore.Ref) string { return j.Key })
	slices.Sort(keys)
	firsts, err := q.DB.ListJobHeads(ctx,
		query.ListJobHeadsParams{Queue: queue, Keys: slices.Compact(keys)})
	if err != nil {
		return nil, q.failed("jobs: find blocked jobs", err)
	}

	tenantOfFirst := map[string]string{}
	for _, r := range firsts {
		tenantOfFirst[r.Key] = r.KeyTenant
		if !r.Held {
			heads = append(heads,
				jobstore.Ref{Seq: r.Seq, Fence: r.Fence, Key: r.Key, KeyTenant: r.KeyTenant})
		}
	}

	asked := map[query.ListTenantJobHeadsParams]bool{}
	for _, j := range after {
		p := query.ListTenantJobHeadsParams{
			Queue: queue, Key: j.Key, KeyTenant: j.KeyTenant, Count: 1,
		}
		if j.KeyTenant == "" { // each tenant may have a job that has waited for this one
			p.Count = math.MaxInt32
		}
		if first := tenantOfFirst[j.Key]; first == "" || first == j.KeyTenant || asked[p] {
			continue
		}
		asked[p] = true
		rows, err := q.DB.ListTenantJobHeads(ctx, p)
		if err != nil {
			return nil, q.failed("jobs: find blocked jobs", err)
		}
		heads = append(heads, convert.Map(rows, jobRef)...)
	}

	slices.SortFunc(heads, func(a, b jobstore.Ref) int { return cmp.Compare(a.Seq, b.Seq) })
	return slices.CompactFunc(heads, func(a, b jobstore.Ref) bool { return a.Seq == b.Seq }), nil
}
