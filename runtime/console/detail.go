package console

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const maxRelated = 20

type detailView struct {
	ID      outbox.ID
	Records []record
	Related *related // nil while loading
}

type related struct {
	trail
	Blockers                []blocker
	CauseID                 string
	Causes, Effects, Behind []record
	Bounds, Notes           []string // of the search for effects
	MoreEffects, MoreBehind bool
	AtBroker                bool // later messages may wait at the broker
}

// blocker is the earlier work for which one of a page's records waits.
type blocker struct {
	survey.Blocker
	Consumer string // if the record is a message
}

// detail shows everything stored under an id: an event's versions, its parked copies, or a job.
func (r *request) detail() error {
	id, err := r.id()
	if err != nil {
		return err
	}
	found, err := r.await("records", func(ctx context.Context) (*[]record, error) {
		records, err := r.find(ctx, id, true)
		if err != nil {
			return nil, err
		}
		return &records, r.addRetryTimes(ctx, records)
	})
	switch {
	case err != nil:
		return err
	case found == nil:
		return r.render("event", "Event", detailView{ID: id})
	case len(*found) == 0 && r.form.Has("key"):
		return r.redirect(address("key", nil, "key", r.form.Get("key")))
	case len(*found) == 0:
		return problem{http.StatusNotFound, "Nothing has this id", "It may have been published, " +
			"completed or discarded, or it may belong to another service."}
	}
	v := detailView{ID: (*found)[0].ID, Records: *found} // id may be the published one
	r.Section = v.Records[0].List.Name
	v.Related, err = r.await("related",
		func(ctx context.Context) (*related, error) { return r.relate(ctx, *found) })
	if err != nil {
		return err
	}
	r.noteShown(byID(id).String(), len(v.Records))
	return r.render("event", v.Records[0].Type, v)
}

func byID(ids ...outbox.ID) (s selection) {
	s.IDs = ids
	return s
}

// find returns the records with an id. Published events have no index on ids, so they come last,
// starting with those published soon after the time in the id.
func (r *request) find(ctx context.Context, id outbox.ID, payloads bool) ([]record, error) {
	var all []record
	s, w, published := byID(id), window{limit: maxRelated, payloads: payloads}, "published"
	if other := r.identity.EnqueuedID(id); other != id {
		s = byID(id, other)
	}
	for _, l := range r.Lists() {
		if l.Name != published {
			rows, err := r.read(ctx, l, s, w)
			if err != nil {
				return nil, err
			}
			all = append(all, rows...)
		}
	}
	if len(all) > 0 {
		return all, nil
	}
	if id.Version() == 7 {
		soon, created := s, time.Unix(id.Time().UnixTime())
		soon.Since, soon.Before = created.Add(-time.Second), created.Add(time.Minute)
		if rows, err := r.read(ctx, r.listNamed(published), soon, w); err != nil || rows != nil {
			return rows, err
		}
	}
	return r.read(ctx, r.listNamed(published), s, w)
}

func (r *request) relate(ctx context.Context, records []record) (v *related, err error) {
	reader, err := r.historyReader(ctx)
	if err != nil {
		return nil, err
	}
	effects, err := reader.Effects(ctx, records[0].ID, records[0].Created)
	if err != nil {
		return nil, err
	}
	v = &related{Bounds: effects.Bounds, Notes: effects.Notes}
	for _, e := range effects.Entries {
		v.Effects = append(v.Effects, linkTo(e, reader.Now))
	}
	if v.trail, err = trailOf(ctx, reader, records[0].ID); err != nil {
		return nil, err
	}
	if v.Blockers, err = r.blockersOf(ctx, records, reader.Now); err != nil {
		return nil, err
	}

	if cause := records[0].Cause; cause != uuid.Nil {
		v.CauseID = cause.String()
		v.Causes, err = r.find(ctx, cause, false)
	}
	for _, of := range records {
		v.AtBroker = v.AtBroker || of.Blocking && of.List.Has("consumer")
		if err == nil && len(v.Behind) == 0 {
			v.Behind, err = r.behind(ctx, of)
		}
	}
	v.Effects, v.MoreEffects = first(v.Effects, maxRelated)
	v.Behind, v.MoreBehind = first(v.Behind, maxRelated)
	return v, err
}

// blockersOf returns the earlier work of their keys for which some records wait.
func (r *request) blockersOf(
	ctx context.Context, records []record, now time.Time,
) (all []blocker, err error) {
	for _, v := range records {
		var b blocker
		switch {
		case v.event != nil:
			b.Blocker, err = r.reader.EventBlocker(ctx, v.event)
		case v.message != nil:
			b.Consumer = v.message.Consumer
			b.Blocker, err = r.reader.MessageBlocker(ctx, v.message)
		default:
			b.Blocker, err = r.reader.JobBlocker(ctx, *v.job, now)
		}
		if err != nil {
			return nil, err
		}
		if b.Exists() && !slices.Contains(all, b) {
			all = append(all, b)
		}
	}
	return all, nil
}

func first[T any](all []T, n int) (kept []T, more bool) {
	return all[:min(n, len(all))], len(all) > n
}

// behind returns the first events, messages or jobs that cannot proceed until a record has.
func (r *request) behind(ctx context.Context, of record) (rows []record, _ error) {
	var s selection
	s.Key = of.key
	isUnordered := func(v record) bool {
		t, known := r.types[v.Type]
		return v.event != nil && known && t.Ordering == outbox.OrderingNone
	}

	var l *list
	switch name := of.List.Name; {
	case of.key == "":
		return nil, nil
	case name == "jobs" && (of.unfinished || of.Blocking):
		l, s.Queue = of.List, of.Group
	case name == "waiting", name == "parked" && of.Blocking:
		l, s.Consumer, s.Topic = r.listNamed("waiting"), of.Group, of.message.Topic
	case name == "pending" && !isUnordered(of), name == "dead" && of.Blocking:
		l = r.listNamed("pending")
		if r.reader.IsFailing(of.event) {
			s.Topic = of.event.Topic
		}
	default:
		return nil, nil
	}

	w := window{after: eventstore.PageEnd{Seq: of.Seq}, limit: pageSize}
	err := r.visit(ctx, l, s, w, func(v record) bool {
		isFinished := v.job != nil && !v.unfinished
		if v.order().IsRelatedTo(of.order()) && !isFinished && !isUnordered(v) {
			rows = append(rows, v)
		}
		return len(rows) <= maxRelated
	})
	return rows, err
}
