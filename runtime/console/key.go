package console

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/history"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type keyView struct {
	trail // if the key is also an id
	*history.Story
	Holders               []record // failed rows that later ones of the key must wait for
	Retention, LockAdvice string
}

// timeline is one section of a history.
type timeline struct {
	Entries      []*history.Entry
	MissingCause string
}

// Timeline returns the section that has some of the story's entries.
func (v keyView) Timeline(entries []*history.Entry) timeline {
	return timeline{entries, v.MissingCause()}
}

// keyPage shows the history of a key. It needs no reveal: the user supplies the key, and the
// rows are masked as in any list.
func (r *request) keyPage() error {
	key := r.form.Get("key")
	if key == "" || len(key) > maxTerm || !eventstore.Storable(key) {
		return invalid("Enter an id, or a key of up to %d bytes.", maxTerm)
	}
	shown := storage.Filter{Key: key}
	if tenant := r.form.Get("tenant"); tenant != "" {
		var err error
		if shown.Header, err = r.tenants.Filter(tenant); err != nil {
			return invalid("The tenant is not valid: %v.", err)
		}
	}

	v, err := r.await("rows",
		func(ctx context.Context) (*keyView, error) { return r.readKey(ctx, key) })
	if err != nil {
		return err
	}
	if v != nil {
		r.noteShown(shown.String(), len(v.Entries)+len(v.ByArgument))
	}
	return r.render("key", "Key", v)
}

func (r *request) historyReader(ctx context.Context) (history.Reader, error) {
	now, err := history.Clock(ctx, r.form.Has("all"), r.now)
	return history.Reader{
		Store: r.store, Identity: r.identity, Survey: r.reader, Now: now,
		All: r.form.Has("all"), Reveal: r.isUnmasked(),
	}, err
}

func (r *request) readKey(ctx context.Context, key string) (*keyView, error) {
	reader, err := r.historyReader(ctx)
	if err != nil {
		return nil, err
	}
	reader.Tenant = r.form.Get("tenant")
	story, err := reader.OfKey(ctx, key)
	if err != nil {
		return nil, err
	}
	v := &keyView{Story: story, Retention: history.Retention, LockAdvice: history.LockAdvice}
	for _, e := range story.Entries {
		link := linkTo(e, reader.Now)
		t, isKnown := r.types[e.Type]
		isOrdered := e.Kind == "job" || !isKnown || t.Ordering != outbox.OrderingNone
		if e.HasKey && (link.Blocking || link.State == "retrying" && isOrdered) {
			v.Holders = append(v.Holders, link)
		}
	}
	// The trail reads the inbox without a deadline, so it could wait for the same lock.
	if id, notID := uuid.Parse(key); notID == nil && !story.TimedOut {
		v.trail, err = trailOf(ctx, reader, id)
	}
	return v, err
}

// linkTo returns the part of a record that a link shows. If a consumer has failed on the entry, the
// link has the state of that consumer's message.
func linkTo(e *history.Entry, now time.Time) record {
	p := e.Progress
	for _, d := range e.Consumers {
		if d.Error != "" && !p.Blocking {
			p = d.Progress
		}
	}
	v := record{
		ID: e.ID, Type: e.Type, When: relative(e.At, now), State: p.State, Blocking: p.Blocking,
		Tenant: e.Tenant,
	}
	if p.NextAt.After(now) {
		v.Next = relative(p.NextAt, now)
	}
	return v
}
