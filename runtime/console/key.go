package console

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type keyView struct {
	trail    // if the key is also an id
	Tables   []table
	Holders  []record // failed rows that later ones of the key must wait for
	Problems []survey.Problem
	Rows     int
	Cut      bool
}

// keyPage shows everything that is stored under a key. It needs no reveal: the user supplies the
// key, and the rows are masked as in any list.
func (r *request) keyPage() error {
	key := r.form.Get("key")
	if key == "" || len(key) > maxTerm || !storage.Storable(key) {
		return invalid("Enter an id, or a key of up to %d bytes.", maxTerm)
	}
	s := operation.Selection{Filter: storage.Filter{Key: key}}
	v, err := await(r, "rows",
		func(ctx context.Context) (*keyView, error) { return r.readKey(ctx, s) })
	if v != nil {
		err = r.auditReveal(s, v.Rows)
	}
	if err != nil {
		return err
	}
	return r.render("key", "Key", v)
}

func (r *request) readKey(ctx context.Context, s operation.Selection) (*keyView, error) {
	v, involved := &keyView{}, map[string]bool{}
	for _, l := range r.Lists() {
		rows, err := r.read(ctx, l, s, window{limit: pageSize + 1})
		if err != nil {
			return nil, err
		}
		rows, more := first(rows, pageSize)
		if v.Rows, v.Cut = v.Rows+len(rows), v.Cut || more; len(rows) > 0 {
			v.Tables = append(v.Tables, table{List: l, Rows: rows, Sensitive: r.Revealed()})
		}
		for _, row := range rows {
			if row.Blocking || row.State == "retrying" || row.State == "ready" && row.Next != "" {
				v.Holders = append(v.Holders, row)
			}
			if l.Name == "pending" || row.unfinished() {
				involved[strings.ToLower(l.Group)+" "+row.Group] = true
			}
		}
	}
	f, err := r.measure(ctx, countLimit)
	if err != nil {
		return nil, err
	}
	// The key's messages at the broker are not visible, so any stopped consumer may hold it up.
	v.Problems = slices.DeleteFunc(f.Survey.Problems(), func(p survey.Problem) bool {
		return !p.General || !involved[p.Subject] && !strings.HasPrefix(p.Subject, "consumer ")
	})
	if id, notID := uuid.Parse(s.Key); notID == nil {
		v.trail, err = r.trailOf(ctx, id)
	}
	return v, err
}
