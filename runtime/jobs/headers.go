package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// headers is the JSON in a job's headers column. Every release ignores members it does not know.
type headers struct {
	Traceparent string            `json:"traceparent,omitzero"`
	Tracestate  string            `json:"tracestate,omitzero"`
	Tick        time.Time         `json:"tick,omitzero"`
	Values      map[string]string `json:"values,omitzero"`   // from WithHeader or the context
	Priority    int               `json:"priority,omitzero"` // replaces the type's
	Request     bool              `json:"request,omitzero"`  // see ForRequest
	Direct      bool              `json:"direct,omitzero"`   // see Attempt.failure
	Cause       outbox.ID         `json:"cause,omitzero"`    // see Status.Cause

	Unique  outbox.ID     `json:"unique,omitzero"`  // its unique value, held or not
	Parent  outbox.ID     `json:"parent,omitzero"`  // the job whose handler enqueued it
	Into    outbox.ID     `json:"into,omitzero"`    // the job that does its work
	Replace bool          `json:"replace,omitzero"` // it cancels the holder of its value
	Retain  time.Duration `json:"retain,omitzero"`  // a shadow's retention, should it run
	// While is the unique_while that a shadow gets should it run. It is empty for pending.
	While string `json:"while,omitzero"`
	// SetsState passes Type.SetsState to the runner that merges a standby.
	SetsState bool `json:"sets_state,omitzero"`
	// DropArgs has the arguments removed when the job is done; see keptForWindowOnly.
	DropArgs bool `json:"drop_args,omitzero"`
	// KeepTwinTime passes that option to the runner that merges a standby.
	KeepTwinTime bool `json:"keep_twin_time,omitzero"`

	Due       time.Time `json:"due,omitzero"`       // of a job cancelled before it started
	Withdrawn bool      `json:"withdrawn,omitzero"` // cancelled by CancelTx or ReplaceTx
	Twin      outbox.ID `json:"twin,omitzero"`      // the job that took over after its death
	jobrows.Rescheduling
}

func (h headers) encode() string {
	if reflect.ValueOf(h).IsZero() {
		return ""
	}
	text, _ := json.Marshal(h) // cannot fail on these values
	return string(text)
}

func decodeHeaders(text string) headers {
	if text == "" { // most jobs have no headers, and so need no memory for them
		return headers{}
	}
	var h headers
	_ = json.Unmarshal([]byte(text), &h) // a job can run without them
	return h
}

// validate checks the priority, and the size of the values.
func (h headers) validate() error {
	size := 0
	for name, value := range h.Values {
		size += len(name) + len(value)
	}
	if size > outbox.MaxHeaderBytes {
		return fmt.Errorf("the headers have %d bytes; the limit is %d, and the largest is %q",
			size, outbox.MaxHeaderBytes, propagation.Largest(h.Values))
	}
	if h.Priority < 0 {
		return errors.New("the priority must be high, normal or low")
	}
	return nil
}

// Header returns the value that the job was given by WithHeader or outbox.ContextWithHeader, or "".
func (i Info) Header(name string) string { return decodeHeaders(i.headers).Values[name] }
