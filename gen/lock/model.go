package lock

import (
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// Model holds the parts of a catalogue that affect compatibility, without documentation or
// declaration order. Maps are keyed by catalogue names. Empty and false values are omitted.
type Model struct {
	Service   string              `json:"service"`
	Go        Go                  `json:"go"`
	Database  Database            `json:"database"`
	Relay     Relay               `json:"relay"`
	Types     map[string]Type     `json:"types,omitempty"`  // inline types are keyed by Go name
	Events    map[string]Event    `json:"events,omitempty"` // by name and version: order.placed@1
	Consumers map[string]Consumer `json:"consumers,omitempty"`
	Imports   map[string]Import   `json:"imports,omitempty"` // those that were fetched
	Queues    map[string]Queue    `json:"queues,omitempty"`
	Jobs      map[string]Job      `json:"jobs,omitempty"` // by name and version
	Endpoints map[string]Endpoint `json:"endpoints,omitempty"`

	// Propagate lists the headers that follow the work, sorted.
	Propagate []string `json:"propagate,omitempty"`
	// Scope is the header that names the tenant. It is empty for "scope: none".
	Scope       string `json:"scope,omitempty"`
	FirstTenant string `json:"first_tenant,omitempty"`
	// TenantKeys reports that ordering keys belong to their tenants, unless they are shared. It is
	// set with Scope, except in the locks of release 0.9. See SharedAllKeys.
	TenantKeys bool `json:"tenant_keys,omitempty"`

	// Exceptions are the entries of breaking.allow, as catalogue.Exception.String returns them.
	Exceptions []string `json:"-"`
	// Removed has the last payload of each event that has left the catalogue, by name and version.
	// A job has the suffix .args. Only a model that comes from a lock has it.
	Removed map[string]Payload `json:"-"`
	// Announces reports that the release's consumers tell other replicas which events they handle.
	// Only a model that comes from a lock has it.
	Announces bool `json:"-"`
}

// SharedAllKeys reports whether the model has a scope, but comes from a release in which tenants
// shared every ordering key.
func (m Model) SharedAllKeys() bool { return m.Scope != "" && !m.TenantKeys }

// Go is the package of the generated code.
type Go struct {
	Package string `json:"package"`
	Dir     string `json:"dir"`
	// Driver is database.driver, unless it is the default. It affects only the Go code.
	Driver string `json:"driver,omitempty"`
	// Payloads is the directory of the package of events and types, if they have their own.
	Payloads string `json:"payloads,omitempty"`
	// Types maps scalars to custom Go types.
	Types map[string]string `json:"types,omitempty"`
}

// Database holds the engine and the naming of tables.
type Database struct {
	Engine string `json:"engine"`
	Schema string `json:"schema,omitempty"`
	Prefix string `json:"prefix,omitempty"`

	Prefixes catalogue.Prefixes `json:"prefixes,omitzero"`
}

// Relay holds the settings shared by relays and producers.
type Relay struct {
	Shards        int    `json:"shards"`
	Retention     string `json:"retention"`
	DeadRetention string `json:"dead_retention,omitempty"`
}

// Type is an enum if Values is set, a union if Union is set, a named scalar if only Type is set,
// and otherwise a struct. For an integer enum, Type is int64.
type Type struct {
	GoName      string            `json:"go_name"`
	Fields      map[string]Field  `json:"fields,omitempty"`
	Values      map[string]string `json:"values,omitempty"` // the constant's name by value
	Open        bool              `json:"open,omitempty"`
	Type        string            `json:"type,omitempty"` // a scalar's base type, or int64
	Constraints *Constraints      `json:"constraints,omitempty"`
	Union       *Union            `json:"union,omitempty"`
	Reserved    []string          `json:"reserved,omitempty"` // sorted
	Deprecated  string            `json:"deprecated,omitempty"`
	// PreviousNames lists former catalogue names that remain available in Go.
	PreviousNames []string `json:"previous_names,omitempty"`
}

// Union describes the members of a union.
type Union struct {
	Tag string `json:"tag,omitempty"`
	// Of maps tag values to type names. Without a tag, the keys are JSON types; see
	// catalogue.UnionMember.
	Of map[string]string `json:"of"`
}

// Event is one version of an event.
type Event struct {
	GoName     string           `json:"go_name"`
	Topic      string           `json:"topic"`
	Key        string           `json:"key,omitempty"`      // a dotted path
	Ordering   string           `json:"ordering,omitempty"` // see normaliseOrdering
	SharedKey  bool             `json:"shared_key,omitempty"`
	Retry      *Retry           `json:"retry,omitempty"`
	MaxBytes   int              `json:"max_bytes,omitempty"`
	Deprecated string           `json:"deprecated,omitempty"`
	Fields     map[string]Field `json:"fields,omitempty"`
	// ID has the dotted paths that the event's id is derived from, in their order.
	ID       []string          `json:"id,omitempty"`
	Headers  map[string]string `json:"headers,omitempty"`
	Reserved []string          `json:"reserved,omitempty"` // sorted
	// Stability is experimental, or "".
	Stability string `json:"stability,omitempty"`
	// PreviousNames lists former names that consumers still accept.
	PreviousNames []string `json:"previous_names,omitempty"`
	Reconcile     string   `json:"reconcile,omitempty"`
	Payload       string   `json:"payload,omitempty"` // the struct that Fields is copied from

	WireType string            `json:"wire_type,omitempty"`
	Envelope string            `json:"envelope,omitempty"`
	Codec    string            `json:"codec,omitempty"`
	Framing  string            `json:"framing,omitempty"`
	Schema   string            `json:"schema,omitempty"`   // "subject record"; either is optional
	External map[string]string `json:"external,omitempty"` // where type, id, key and payload are

	Definition string `json:"definition,omitempty"` // the recorded schema

	SchemaReferences []catalogue.SchemaReference `json:"references,omitempty"`

	// RemovedMembers has the numbers of the fields and enum values that only earlier definitions
	// of a plain Protobuf event had, by names such as Order.note. See compat.NoteRemovals.
	RemovedMembers map[string]int32 `json:"removed_members,omitempty"`
}

// Retry is a retry policy.
type Retry struct {
	MaxAttempts int    `json:"max_attempts,omitempty"`
	Backoff     string `json:"backoff,omitempty"` // as 1s..15m0s
}

// Field is a field of a struct or payload.
type Field struct {
	Type        string       `json:"type"` // as in the catalogue: T, T?, T|null, [T], {string: T}
	JSONName    string       `json:"json_name"`
	GoName      string       `json:"go_name"`
	PII         bool         `json:"pii,omitempty"`
	Rest        bool         `json:"rest,omitempty"`
	Whole       bool         `json:"whole,omitempty"`
	Encode      string       `json:"encode,omitempty"`
	Const       *string      `json:"const,omitempty"`
	Default     *string      `json:"default,omitempty"`
	Deprecated  string       `json:"deprecated,omitempty"`
	Constraints *Constraints `json:"constraints,omitempty"`
	// PreviousNames lists the field's names in earlier versions of the event.
	PreviousNames []string `json:"previous_names,omitempty"`
}

// Constraints limit a field's value.
type Constraints struct {
	MinLength  *int    `json:"min_length,omitempty"`
	MaxLength  *int    `json:"max_length,omitempty"`
	Pattern    string  `json:"pattern,omitempty"`
	Format     string  `json:"format,omitempty"`
	Min        *string `json:"min,omitempty"`
	Max        *string `json:"max,omitempty"`
	MultipleOf *string `json:"multiple_of,omitempty"`
	MinItems   *int    `json:"min_items,omitempty"`
	MaxItems   *int    `json:"max_items,omitempty"`
}

// Consumer is a handler of events. Lists are sorted.
type Consumer struct {
	GoName      string   `json:"go_name"`
	Handles     []string `json:"handles,omitempty"`
	Lifts       []string `json:"lifts,omitempty"`
	Emits       []string `json:"emits,omitempty"`
	MaxAttempts int      `json:"max_attempts,omitempty"`
	OnFailure   string   `json:"on_failure,omitempty"`
	Unknown     string   `json:"unknown,omitempty"`
	Sources     []string `json:"sources,omitempty"`
	Retention   string   `json:"retention,omitempty"`
	Isolation   string   `json:"isolation,omitempty"`
	Batch       int      `json:"batch,omitempty"`
	Set         int      `json:"set,omitempty"`
	Since       string   `json:"since,omitempty"` // in RFC 3339
	Deprecated  string   `json:"deprecated,omitempty"`
	// PreviousNames lists former names, starting with the one that the inbox uses.
	PreviousNames []string `json:"previous_names,omitempty"`
	Enqueues      []string `json:"enqueues,omitempty"` // the jobs listed under emits

	CancelSlowAfter string `json:"cancel_slow_after,omitempty"`
	Backoff         string `json:"backoff,omitempty"`

	ExtraTopics []string `json:"extra_topics,omitempty"`
	// Retiring lists the imported events among Handles and Lifts that are deprecated.
	Retiring []string `json:"retiring,omitempty"`
}

// Import is a service whose events consumers handle.
type Import struct {
	Service string `json:"service"`
}

// Normalise reduces a catalogue to its model.
func Normalise(c *catalogue.Catalogue) Model {
	m := Model{
		Service: c.Service,
		Go: Go{
			Package: c.Go.Package, Dir: c.Go.Dir, Driver: c.Database.Driver,
			Payloads: c.Go.Payloads,
		},
		Database: Database{
			Engine: c.Database.Engine, Schema: c.Database.Schema, Prefix: c.Database.Prefix,
			Prefixes: c.Database.Prefixes,
		},
		Relay:     Relay{Shards: c.Relay.Shards, Retention: c.Relay.Retention.String()},
		Types:     map[string]Type{},
		Events:    map[string]Event{},
		Consumers: map[string]Consumer{},
		Propagate: slices.Sorted(slices.Values(c.Propagate)),
		Scope:     c.Scope, FirstTenant: c.FirstTenant, TenantKeys: c.Scope != "",
	}
	for name, t := range c.Go.Types {
		if m.Go.Types == nil {
			m.Go.Types = map[string]string{}
		}
		m.Go.Types[name] = t.String()
	}
	if c.Relay.DeadRetention > 0 {
		m.Relay.DeadRetention = c.Relay.DeadRetention.String()
	}
	for _, x := range c.Exceptions {
		m.Exceptions = append(m.Exceptions, x.String())
	}
	for _, t := range c.Types {
		if t.Role == "" {
			m.Types[t.Name] = normaliseType(t)
		}
	}
	m.addWork(c)
	for _, e := range c.Events {
		event := Event{
			GoName: e.GoName, Topic: e.Topic, Key: keyPath(e.Key), Deprecated: e.Deprecated,
			Ordering: normaliseOrdering(e), Retry: normaliseRetry(e.Retry), MaxBytes: e.MaxBytes,
			Fields: normaliseFields(e.Fields), Headers: e.Headers, Stability: e.Stability,
			Reserved:      slices.Sorted(slices.Values(e.Reserved)),
			PreviousNames: formerNames(e.PreviousNames), Reconcile: normaliseReconcile(e.Reconcile),
			SharedKey: e.SharedKey,
		}
		if e.Payload != nil {
			event.Payload = e.Payload.Name
		}
		for _, path := range e.ID {
			event.ID = append(event.ID, keyPath(path))
		}
		event.setWire(e)
		m.Events[e.TypeName()] = event
	}
	for _, consumer := range c.Consumers {
		m.Consumers[consumer.Name] = normaliseConsumer(consumer)
	}
	for _, i := range c.Imports {
		if i.Contract != nil {
			if m.Imports == nil {
				m.Imports = map[string]Import{}
			}
			m.Imports[i.Name] = Import{Service: i.Contract.Service}
		}
	}
	return m
}

// normaliseOrdering returns "" for an event without a key. In a lock of release 0.8 or earlier, an
// event with a key also has "" if its ordering was key, whether by default or by choice.
func normaliseOrdering(e *catalogue.Event) string {
	if len(e.Key) == 0 {
		return ""
	}
	return e.Ordering
}

func normaliseRetry(r catalogue.Retry) *Retry {
	if r == (catalogue.Retry{}) {
		return nil
	}
	out := &Retry{MaxAttempts: r.MaxAttempts}
	if r.MaxDelay > 0 {
		out.Backoff = r.MinDelay.String() + ".." + r.MaxDelay.String()
	}
	return out
}

func normaliseConsumer(c *catalogue.Consumer) Consumer {
	out := Consumer{
		GoName: c.GoName, Handles: typeNames(c.Handles), Emits: typeNames(c.Emits),
		MaxAttempts: c.MaxAttempts, OnFailure: c.OnFailure, Unknown: c.Unknown,
		Sources: slices.Sorted(slices.Values(c.Sources)), Batch: c.Batch, Set: c.Set,
		Deprecated: c.Deprecated, PreviousNames: formerNames(c.PreviousNames),
		Enqueues: emitted(nil, c.Enqueues), Isolation: c.Isolation,
		CancelSlowAfter: span(c.CancelSlowAfter), ExtraTopics: c.ExtraTopics,
	}
	for _, e := range c.Received() {
		if e.Import != nil && e.Deprecated != "" {
			out.Retiring = append(out.Retiring, e.Reference())
		}
	}
	slices.Sort(out.Retiring)
	if c.MaxRetryDelay > 0 {
		out.Backoff = c.MinRetryDelay.String() + ".." + c.MaxRetryDelay.String()
	}
	if c.Retention > 0 {
		out.Retention = c.Retention.String()
	}
	if !c.Since.IsZero() {
		out.Since = c.Since.Format(time.RFC3339Nano)
	}
	for _, l := range c.Lifts {
		out.Lifts = append(out.Lifts, l.From.Reference())
	}
	slices.Sort(out.Lifts)
	return out
}

func normaliseType(t *catalogue.Type) Type {
	out := Type{
		GoName: t.GoName, Fields: normaliseFields(t.Fields), Type: string(t.Scalar),
		Constraints: normaliseConstraints(t.Constraints),
		Reserved:    slices.Sorted(slices.Values(t.Reserved)), Deprecated: t.Deprecated,
		PreviousNames: formerNames(t.PreviousNames),
	}
	if t.Union != nil {
		out.Open = t.Union.Open
		out.Union = &Union{Tag: t.Union.Tag, Of: map[string]string{}}
		for _, m := range t.Union.Members {
			out.Union.Of[m.Value] = m.Type.Name
		}
	}
	if t.Enum != nil {
		out.Open = t.Enum.Open
		if t.Enum.Integer {
			out.Type = string(catalogue.Int64)
		}
		out.Values = map[string]string{}
		for _, v := range t.Enum.Values {
			out.Values[v.Value] = v.GoName
		}
	}
	return out
}

func normaliseFields(fields []*catalogue.Field) map[string]Field {
	out := map[string]Field{}
	for _, f := range fields {
		out[f.Name] = Field{
			Type: f.Type.String(), JSONName: f.JSONName, GoName: f.GoName, PII: f.PII,
			Rest: f.Rest, Encode: f.Encode, Const: f.Const, Default: f.Default,
			Constraints: normaliseConstraints(f.Constraints), Deprecated: f.Deprecated,
			PreviousNames: f.PreviousNames, Whole: f.Whole,
		}
	}
	return out
}

// normaliseConstraints returns nil for none.
func normaliseConstraints(c catalogue.Constraints) *Constraints {
	if !c.Any() {
		return nil
	}
	out := Constraints(c)
	return &out
}

func keyPath(path []*catalogue.Field) string {
	names := make([]string, len(path))
	for i, f := range path {
		names[i] = f.Name
	}
	return strings.Join(names, ".")
}

func typeNames(events []*catalogue.Event) []string {
	names := make([]string, len(events))
	for i, e := range events {
		names[i] = e.Reference()
	}
	slices.Sort(names)
	return names
}

func formerNames(former []catalogue.Former) []string {
	var names []string
	for _, f := range former {
		names = append(names, f.Name)
	}
	return names
}
