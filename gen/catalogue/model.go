// Package catalogue holds the resolved model of an event catalogue, and the rules that check it.
//
// Every name that generated code uses is decided here, so that a collision is a diagnostic with two
// positions instead of an error of the Go compiler. Emitters write down what the model says, and
// decide nothing about the catalogue.
package catalogue

import (
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// Catalogue is what a catalogue's file says, resolved and checked. Slices are in the order of the
// file.
type Catalogue struct {
	File       string // as diagnostics call it
	Service    string // the CloudEvents source
	Go         Go
	Database   Database
	Migrations Migrations
	Relay      Relay
	Types      []*Type
	Events     []*Event
	Consumers  []*Consumer
	Imports    []*Import // those of whose events consumers handle some
	Exceptions []Exception
	// FormerEvents are the names of events that the service had once, sorted. They are not in the
	// file: lock.Lock remembers them.
	FormerEvents []string

	Queues    []*Queue // includes the implicit queue "default"
	Jobs      []*Job
	Endpoints []*Endpoint
}

// Exception lets a change through that breaks a rule, since the team has agreed on it.
type Exception struct {
	Rule    string
	Subject string // what has changed: order.placed@1.note
	Reason  string
	Until   time.Time // the last day, in UTC; the zero Time for no end
	Pos     diag.Pos
}

// String returns the rule, subject and reason, which together identify an exception.
func (x Exception) String() string {
	return x.Rule + " " + x.Subject + ": " + strings.Join(strings.Fields(x.Reason), " ")
}

// Go says where generated code goes.
type Go struct {
	Package string
	Dir     string   // relative to the catalogue, with slashes
	Pos     diag.Pos // of dir
	// Examples says that the package has an example of each payload, which go test runs.
	Examples bool
	// Types are the team's own types, by the scalar or the named scalar that they stand for.
	Types map[string]*GoType
}

// GoType is a type that the team has written.
type GoType struct {
	Path, Name string // its package and its name there
	// IsText says that it is written by its method MarshalText. If not, it is a number or a bool.
	IsText bool
	Pos    diag.Pos
}

// String returns what the catalogue says: github.com/shopspring/decimal.Decimal.
func (t *GoType) String() string { return t.Path + "." + t.Name }

// Database says which database the outbox lives in, and what its tables are called.
type Database struct {
	Engine string // postgresql
	Schema string // "" for the first schema of the connection's search path
	Prefix string // before every table's name
	// Features are the tables that the catalogue uses, and those that were made before: Keep.
	Features []Feature

	Pos, SchemaPos, PrefixPos diag.Pos // the zero Pos for a key that the catalogue lacks
}

// Migrations says where migrations go. Dir is "" if the catalogue wants none.
type Migrations struct {
	Dir    string
	Format string // goose or plain
	Pos    diag.Pos
}

// Relay holds what the relay and the enqueue functions must agree on.
type Relay struct {
	Shards    int           // default 64
	Retention time.Duration // how long published events stay readable; default 0, none
	// DeadRetention is how long dead letters are kept; default 0, for ever.
	DeadRetention time.Duration
}

// Type is a named type: an enum, a union, a scalar with constraints, or else a struct.
type Type struct {
	Name        string // as in the catalogue
	GoName      string // the same
	Doc         string
	Fields      []*Field
	Enum        *Enum
	Union       *Union
	Scalar      Scalar  // "" if it is not a named scalar
	Go          *GoType // the team's own type for the scalar, or nil
	Constraints Constraints
	Reserved    []string // names, values or tags that the type may not have
	Deprecated  string   // what to use instead, or ""
	// PreviousNames are those that code may still use.
	PreviousNames []Former
	// Event is the one whose payload declares the type in place, or nil. Types that are declared in
	// place, there or in another type, are called after their path: OrderPlacedV1Buyer.
	Event *Event
	// Personal says that a value may hold personal data, in its fields or in what they contain.
	Personal bool
	Pos      diag.Pos
	// Owner is the job (with its version) or endpoint that declares the type in place, or "".
	Owner string
	// Role is args, result, request or response if the type is that part of its Owner, or "".
	Role string
}

// Former is a name that something had before it was renamed.
type Former struct {
	Name   string // in the catalogue
	GoName string
}

// IsStruct reports whether t has fields.
func (t *Type) IsStruct() bool { return t.Enum == nil && t.Union == nil && t.Scalar == "" }

// Enum is a type with a list of values.
type Enum struct {
	Values  []EnumValue
	Integer bool // the values are whole numbers of 64 bits, and not texts
	Open    bool // readers keep a value that they do not know, instead of refusing it
}

// EnumValue is one value of an enum.
type EnumValue struct {
	Value  string // a text, or a whole number in decimal digits
	GoName string // of its constant: the type's name, then the value's
	// PreviousGoNames are those that the constant had while the type had another name.
	PreviousGoNames []string
	Pos             diag.Pos
}

// Union is a type whose values are of one of several types.
type Union struct {
	// Tag is the member in JSON whose value names the type. It is "" if the form of a value tells
	// what it is.
	Tag     string
	Members []UnionMember
	Open    bool // readers keep a value whose type they do not know, instead of refusing it
}

// UnionMember is one of the types of a union.
type UnionMember struct {
	Value string // of the tag; or object, string, number or boolean without a tag
	Type  *Type
	Pos   diag.Pos
}

// Field is a field of a struct or of an event's payload.
type Field struct {
	Name        string // as in the catalogue
	JSONName    string // "" if it is the rest
	GoName      string // _ for a constant, which is in JSON only
	Doc         string
	Type        Ref
	PII         bool
	Rest        bool   // a map of all members that the struct does not declare
	Encode      string // string for a number that is a string in JSON, or ""
	Deprecated  string // what to use instead, or ""
	Constraints Constraints
	// Const is the one value of a constant, and Default what a reader gets if the member is absent.
	// Both are nil for none, and as the catalogue writes them without quotes.
	Const, Default *string
	Example        *string  // in the same form, or nil
	PreviousNames  []string // in earlier versions of the event
	Pos            diag.Pos
}

// Constraints limit a field's value. A nil pointer and an empty pattern are no limit. All fit the
// type of their field.
type Constraints struct {
	MinLength, MaxLength *int    // in characters, or in bytes if the type is bytes
	Pattern              string  // in the syntax of RE2, not anchored
	Format               string  // one of Formats
	Min, Max             *string // numbers as Go literals
	MultipleOf           *string // a number above 0, as a Go literal
	MinItems, MaxItems   *int    // of a list or map
}

// Any reports whether there is a constraint at all.
func (c Constraints) Any() bool { return c != Constraints{} }

func (c Constraints) equal(other Constraints) bool { return reflect.DeepEqual(c, other) }

// Kind is the shape of a Ref.
type Kind int

// The kinds of type reference.
const (
	KindScalar Kind = iota // Ref.Scalar
	KindNamed              // Ref.Named
	KindList               // of Ref.Elem
	KindMap                // from string to Ref.Elem
)

// Ref is the type of a field, of a list's elements or of a map's values.
type Ref struct {
	Kind     Kind
	Scalar   Scalar
	Named    *Type
	Elem     *Ref
	Optional bool // T?: absent if there is none; null if it is an element
	Nullable bool // T|null: null tells more than that the member is absent
	// Go is the team's own type for the scalar or named scalar, or nil.
	Go *GoType
}

// Base returns the built-in type that a value has in the end: that of a scalar or of a named
// scalar, and "" for all others.
func (r Ref) Base() Scalar {
	if r.Named != nil {
		return r.Named.Scalar
	}
	return r.Scalar
}

// MayLack reports whether there may be no value, since it is absent or null.
func (r Ref) MayLack() bool { return r.Optional || r.Nullable }

// String writes a reference as the catalogue does: T, T?, T|null, [T] or {string: T}.
func (r Ref) String() string {
	s := ""
	switch r.Kind {
	case KindScalar:
		s = string(r.Scalar)
	case KindNamed:
		s = r.Named.Name
	case KindList:
		s = "[" + r.Elem.String() + "]"
	case KindMap:
		s = "{string: " + r.Elem.String() + "}"
	}
	if r.Optional {
		s += "?"
	}
	if r.Nullable {
		s += "|null"
	}
	return s
}

// Event is one version of an event.
type Event struct {
	Name    string // order.placed
	Version int
	Doc     string
	Topic   string
	Key     []*Field // the path from the payload to the ordering key; empty without a key
	// ID has the paths to the fields that the event's id is derived from. It is empty for random
	// ids.
	ID [][]*Field
	// Headers are those of every event, by name.
	Headers    map[string]string
	Reserved   []string // names that no field may have
	Ordering   string   // none, key or strict; none without a key
	Retry      Retry
	MaxBytes   int // of the payload; 0 for no limit
	Fields     []*Field
	Personal   bool   // the payload may hold personal data, in its fields or in what they contain
	Deprecated string // what to use instead, or ""
	Stability  string // experimental, or "" for an event that keeps its promises
	// PreviousNames are those that messages may still have: order.created@1.
	PreviousNames []Former
	GoName        string // OrderPlacedV1
	FileName      string // order_placed_v1.gen.go
	// Import is the service that the event is of, or nil for the catalogue's own.
	Import *Import
	Pos    diag.Pos

	Reconcile *Reconcile // nil for none
}

// Retry says how often an event is tried, and when. The zero value of a field leaves it to the
// relay's configuration.
type Retry struct {
	MaxAttempts        int
	MinDelay, MaxDelay time.Duration // both or neither
}

// TypeName is the event's name on the wire: order.placed@1.
func (e *Event) TypeName() string { return e.Name + "@" + strconv.Itoa(e.Version) }

// Reference is what a consumer calls the event: order.placed@1, or payments:payment.settled@1.
func (e *Event) Reference() string {
	if e.Import != nil {
		return e.Import.Name + ":" + e.TypeName()
	}
	return e.TypeName()
}

// Consumer is a handler of events with effects of its own.
type Consumer struct {
	Name     string
	Doc      string
	Handles  []*Event
	Lifts    []*Lift
	Emits    []*Event
	GoName   string // Inventory
	FileName string // inventory_consumer.gen.go
	Pos      diag.Pos

	Deprecated string // what to use instead, or ""
	// PreviousNames begins with the name that the consumer had first. The inbox and brokers go on
	// knowing it by that: see Identity.
	PreviousNames []Former

	// What follows is zero or empty for the default.

	MaxAttempts int
	OnFailure   string   // park or block
	Unknown     string   // wait, ignore or park
	Sources     []string // services
	Retention   time.Duration
	Batch       int

	Enqueues []*Job // the jobs listed under emits
}

// Identity is the name by which the inbox, brokers and operators know the consumer. It never
// changes, or what is delivered again would be handled again.
func (c *Consumer) Identity() string {
	if len(c.PreviousNames) > 0 {
		return c.PreviousNames[0].Name
	}
	return c.Name
}

// Lift is the conversion of an event to its next version, for a consumer that handles that one, or
// lifts it in turn.
type Lift struct {
	From, To *Event
	// Copied are the fields whose values are copied. It is nil if the conversion is up to the
	// consumer: To has a field that From has not, or has in another form, and that is required.
	Copied []Copy
	// Filled are the fields of To that From has not, and that get their default.
	Filled []*Field
}

// Copy is a field of an event's version, and what it is in the next one.
type Copy struct{ From, To *Field }
