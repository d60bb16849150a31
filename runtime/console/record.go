package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/internal/scrub"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// record is an event, a parked message or a job. Its exported fields are already masked, and
// templates cannot read the others.
type record struct {
	List               *list
	ID, Cause          outbox.ID
	Seq                int64
	Type, Group, State string
	Key, Error         string
	Attempts, Replays  int
	At, Created        time.Time
	When, Next         string // At and the next attempt, relative to now
	Blocking           bool
	Facts, Headers     []fact
	Documents          []document
	Actions            []action

	key, failure string
	due          time.Time
	unfinished   bool // it is a job that is waiting or running
}

// hasPublicKey reports whether the key is the value of a field that holds no personal data. The
// key of an external event, or one from an earlier catalogue, need not be.
func (v record) hasPublicKey() bool {
	return len(v.Documents) > 0 && hasValue(v.Documents[0].public, v.key)
}

type fact struct{ Name, Value string }

// window is the part of a list to read.
type window struct {
	after    storage.PageEnd
	limit    int
	payloads bool
	// maxPayload, if it is positive, leaves out the payloads that have more bytes.
	maxPayload int
}

// read returns rows of a list.
func (r *request) read(
	ctx context.Context, l *list, s operation.Selection, w window,
) (rows []record, err error) {
	now, err := r.now(ctx)
	switch {
	case err != nil:
	case l.Name == "jobs":
		rows, err = r.readJobs(ctx, l, s, w, now)
	case l.Has("consumer"):
		rows, err = r.readMessages(ctx, l, s, w)
	default:
		rows, err = r.readEvents(ctx, l, s, w)
	}
	for i := range rows {
		v := &rows[i]
		v.List, v.When = l, relative(v.At, now)
		subject := scrub.Event(v.Type, nil)
		if l.Name == "jobs" {
			subject = operation.ArgsOf(operation.JobType(r.jobs, v.Type))
		}
		v.failure = scrub.Unmarked(v.Error)
		v.Key, v.Error = r.private(v.key), scrub.Shown(v.Error, subject, r.Revealed())
		if v.hasPublicKey() {
			v.Key = v.key
		}
		if v.due.Sub(now) > time.Second {
			v.Next = relative(v.due, now)
		}
	}
	return rows, err
}

func (r *request) readEvents(
	ctx context.Context, l *list, s operation.Selection, w window,
) (rows []record, err error) {
	page, err := operation.Find(ctx, r.store, storage.FindEventsParams{
		State: storage.State(l.Name), Filter: s.Filter, After: w.after, Limit: w.limit,
		Payloads: w.payloads, MaxPayload: w.maxPayload,
	})
	for _, e := range page.Events {
		v := r.message(&e.Message, w.payloads && e.Omitted == 0)
		v.State = operation.EventState(&e)
		v.Seq, v.At, v.Error, v.Blocking = e.Seq, e.At, e.Error, e.Blocking
		v.Attempts, v.Replays = int(e.Attempts), int(e.Replays)
		v.Facts = append(v.Facts, fact{"Shard", strconv.Itoa(int(e.Shard))})
		switch {
		case e.State == storage.StateDead:
			v.Actions = l.Actions
		case operation.AwaitsRetry(&e):
			v.due, v.Actions = e.NextAt, l.Actions
		case e.State == storage.StatePending:
			v.due = e.NextAt
		}
		rows = append(rows, v)
	}
	return rows, err
}

func (r *request) readMessages(
	ctx context.Context, l *list, s operation.Selection, w window,
) (rows []record, err error) {
	waiting := l.Name == "waiting"
	if waiting {
		s.MessageState = inbox.StateWaiting
	}
	page, err := operation.ListMessages(ctx, r.store, inboxstore.ListDeadMessagesParams{
		Filter: s.Messages(), After: w.after.Seq, Limit: w.limit,
		Payloads: w.payloads, MaxPayload: w.maxPayload,
	})
	for _, m := range page.Messages {
		v := r.message(&m.Message, w.payloads && m.Omitted == 0)
		v.State = r.reader.MessageState(&m)
		v.Seq, v.At, v.Error, v.Blocking = m.Number, m.DiedAt, m.Error, m.Blocking
		v.Attempts, v.Replays, v.Group = int(m.Attempts), int(m.Replays), m.Consumer
		v.Facts = append(v.Facts, fact{"Topic", m.Topic}, fact{"Source", r.source(&m.Message)})
		v.Actions = l.Actions
		switch {
		case waiting && m.Error == "":
			v.Blocking, v.Actions = false, l.Actions[1:]
		case waiting:
			v.Blocking = m.Key != ""
		}
		rows = append(rows, v)
	}
	return rows, err
}

// source masks the source of a message, unless it is the name of an outboxgen service. Another
// system's source can be any text.
func (r *request) source(m *outbox.Message) string {
	if t, known := r.types[m.TypeName()]; known && !t.External {
		return m.Source
	}
	return r.private(m.Source)
}

const unknownType = "This release does not know the type."

func (r *request) message(m *outbox.Message, payload bool) record {
	v := record{
		ID: m.ID, Cause: m.CausationID, Type: m.TypeName(), Group: m.Topic, Created: m.CreatedAt,
		key: m.Key,
	}
	if !payload {
		return v
	}
	v.Facts = []fact{{"Size", strconv.Itoa(len(m.Payload)) + " bytes"}}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		v.Headers = append(v.Headers, fact{name, r.private(m.Headers[name])})
	}
	var d document
	if t, known := r.types[v.Type]; !known {
		d = r.document("Payload", m.Payload, nil)
		d.Note = unknownType
	} else if d = r.document("Payload", m.Payload, t.Redact); t.Check(m.Payload) != nil {
		d = r.document("Payload", m.Payload, nil) // its members may not mean what the type says
		d.Note = "This release cannot decode the payload."
	}
	v.Documents = []document{d}
	return v
}

func (r *request) readJobs(
	ctx context.Context, l *list, s operation.Selection, w window, now time.Time,
) (rows []record, err error) {
	f := s.Jobs()
	f.After, f.Payloads, f.MaxPayload = w.after.Seq, w.payloads, w.maxPayload
	for j, err := range s.ListJobs(ctx, r.jobs, f) {
		if err != nil {
			return nil, err
		}
		v := record{
			ID: j.ID, Seq: j.Seq, Type: j.Type, Group: j.Queue, Cause: j.Cause, key: j.Key,
			State: operation.JobState(j, now), unfinished: j.State.Unfinished(),
			Error: j.Error, Attempts: j.Attempts, At: j.CreatedAt, Created: j.CreatedAt,
			Actions: l.actionsFor(j.State), Documents: r.jobDocuments(j),
			Facts: []fact{{"Progress", r.private(j.Cursor)}},
		}
		switch j.State {
		case jobs.StateReady:
			v.due = j.At
		case jobs.StateDead:
			v.Facts = append(v.Facts, fact{"Died", stamp(j.At)})
		}
		if rows = append(rows, v); len(rows) == w.limit {
			break
		}
	}
	return rows, nil
}

func (r *request) jobDocuments(j jobs.Status) (all []document) {
	add := func(title string, data []byte, schema scrub.Schema) {
		var redact func([]byte) []byte
		if len(schema.Public) > 0 {
			redact = schema.Redact
		}
		if data != nil {
			all = append(all, r.document(title, data, redact))
		}
	}
	t := cmp.Or(operation.JobType(r.jobs, j.Type), &jobs.Type{})
	add("Arguments", j.Args, operation.ArgsOf(t).Schema)
	add("Result", j.Result, operation.ResultOf(t))
	add("Failure", j.Failure, operation.FailureOf(t, j.Failure))
	if t.Name == "" && len(all) > 0 {
		all[0].Note = unknownType
	}
	return all
}
