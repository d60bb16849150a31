package console

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// filter is the selection in a page's address.
type filter struct {
	selection
	Values       url.Values // the parameters that express it
	older, newer time.Duration
}

const maxTerm = 4096 // bytes

// filter parses the request's filter for a list. It rejects parameters that are unknown or
// repeated, because ignoring one would select rows that the user did not mean.
func (r *request) filter(l *list, others ...string) (filter, error) {
	f := filter{Values: url.Values{}}
	if l.Name == "waiting" {
		f.MessageState = inboxstore.StateWaiting
	}
	if r.form.Has("tenant") && r.form.Has("header") {
		return f, invalid("Filter by either a tenant or a header.")
	}
	for name, values := range r.form {
		if slices.Contains(others, name) {
			continue
		}
		isRepeated := len(values) > 1 && name != "row"
		if !l.Has(name) || isRepeated || len(values) > pageSize {
			return f, invalid("The filter %q is unknown here, or is repeated.", name)
		}
		for _, value := range values {
			if err := f.set(name, value, r); errors.Is(err, errMasked) {
				return f, err
			} else if err != nil {
				return f, invalid("The filter %q is not valid: %v.", name, err)
			}
		}
		f.Values[name] = values
	}
	return f, nil
}

func (f *filter) set(name, value string, r *request) (err error) {
	switch name {
	case "id", "row":
		err = f.addID(value)
	case "like":
		f.like = value
	case "blocking":
		f.isBlocking = value == "yes"
		if !f.isBlocking {
			err = errors.New("expected yes")
		}
	case "type":
		if f.Type, f.Version, err = operation.ParseType(value); err != nil {
			err = errors.New("expected a name such as order.placed or order.placed@1")
		}
	case "tenant":
		f.Header, err = r.tenants.Filter(value)
	case "header":
		f.Header, err = r.headers.Parse(value)
	case "topic":
		f.Topic = value
	case "consumer":
		f.Consumer = value
	case "queue":
		f.Queue = value
	case "state":
		f.State = jobs.State(value)
		if !slices.Contains(operation.JobStates(), value) {
			err = fmt.Errorf("expected one of %v", operation.JobStates())
		}
	case "older":
		f.older, err = operation.ParseAge(value)
	case "newer":
		f.newer, err = operation.ParseAge(value)
	case "private":
		var terms url.Values
		terms, err = r.reveal.open(value)
		f.Key, f.Error = terms.Get("key"), terms.Get("error")
		value = f.Key + f.Error
	}
	if err == nil && (value == "" || len(value) > maxTerm || !eventstore.Storable(value)) {
		err = fmt.Errorf("expected 1 to %d bytes of text", maxTerm)
	}
	return err
}

// addID adds an id, which for a ticked row is followed by a dot and its sequence number.
func (f *filter) addID(value string) error {
	text, suffix, ticked := strings.Cut(value, ".")
	id, err := uuid.Parse(text)
	f.IDs = append(f.IDs, id)
	if ticked && err == nil {
		var seq int64
		seq, err = strconv.ParseInt(suffix, 10, 64)
		f.seqs = append(f.seqs, seq)
	}
	if err != nil {
		return errors.New("expected a UUID")
	}
	return nil
}

// at returns the selection with its ages measured from now.
func (f filter) at(now time.Time) selection {
	s := f.selection
	if f.older != 0 {
		s.Before = now.Add(-f.older)
	}
	if f.newer != 0 {
		s.Since = now.Add(-f.newer)
	}
	return s
}

// search redirects a search form to its page. Forms are posted so that a list's key or error
// never appears in an address unencrypted.
func (r *request) search() error {
	l := r.listNamed(r.form.Get("list"))
	if l == nil {
		text := strings.TrimSpace(r.form.Get("id"))
		if id, err := r.id(); err == nil { // a key may be a UUID too
			return r.redirect(address("event", nil, "id", id.String(), "key", text))
		}
		return r.redirect(address("key", nil, "key", text))
	}
	query, terms := url.Values{}, url.Values{}
	for name := range r.form {
		switch value := r.form.Get(name); {
		case value != "" && (name == "key" || name == "error"):
			terms.Set(name, value)
		case name != "list" && strings.TrimSpace(value) != "":
			query.Set(name, strings.TrimSpace(value))
		}
	}
	if len(terms) > 0 {
		if !r.Revealed() {
			return errMasked
		}
		query.Set("private", r.reveal.seal(terms))
	}
	return r.redirect(address(l.Name, query))
}

func (r *request) id() (outbox.ID, error) {
	id, err := uuid.Parse(strings.TrimSpace(r.form.Get("id")))
	if err != nil || id == uuid.Nil {
		return id, invalid("An id is a UUID, such as 0198c5a2-7b1e-7c3d-9f4a-2e6b8d0c1a57.")
	}
	return id, nil
}
