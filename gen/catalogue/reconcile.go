package catalogue

import (
	"strings"
	"time"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// Reconcile names a business table in which every row should have an event. Names are unquoted.
type Reconcile struct {
	Schema string // "" for the connection's search path
	Table  string
	Key    string        // the column that holds the event's key
	Since  string        // the column that holds the time from which the event is due
	Within time.Duration // how long a row may be without its event
	Pos    diag.Pos
}

var reconcileTable = table[Reconcile]{what: "reconcile", keys: []key[Reconcile]{
	{"table", kindText, true, "your table, such as charges or billing.charges",
		func(d *decoder, p source.Pair, r *Reconcile) {
			name := p.Value.Text
			if schema, table, ok := strings.Cut(name, "."); ok {
				r.Schema, name = d.identifier(schema, p.Value.Pos), table
			}
			r.Table = d.identifier(name, p.Value.Pos)
		}},
	{"key", kindText, true, "the column that holds the event's key",
		func(d *decoder, p source.Pair, r *Reconcile) {
			r.Key = d.identifier(p.Value.Text, p.Value.Pos)
		}},
	{"since", kindText, true, "the column that holds the time from which the event is due",
		func(d *decoder, p source.Pair, r *Reconcile) {
			r.Since = d.identifier(p.Value.Text, p.Value.Pos)
		}},
	{"within", kindSpan, false, "how long a row may be without its event; default 15m",
		func(d *decoder, p source.Pair, r *Reconcile) {
			d.duration(p, 0, MaxRetention, &r.Within)
		}},
}}

func (d *decoder) reconcile(p source.Pair, e *eventDraft) {
	e.Reconcile = &Reconcile{Within: 15 * time.Minute, Pos: p.Key.Pos}
	reconcileTable.decode(d, p.Value, p.Key.Pos, e.Reconcile)
}

// maxIdentifier is the length at which PostgreSQL truncates names.
const maxIdentifier = 63

// identifier checks and returns the name of one of the user's schemas, tables or columns.
func (d *decoder) identifier(name string, pos diag.Pos) string {
	invalid := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_ -", r)
	}
	if name == "" || len(name) > maxIdentifier || strings.ContainsFunc(name, invalid) {
		d.add(diag.New(diag.ReconcileInvalid, pos, "%q is not a table or column name", name).
			WithHelp("write up to %d bytes of letters, digits, _, - and spaces, without SQL quotes",
				maxIdentifier))
	}
	return name
}

func (k *checker) resolveReconciliations() {
	for _, e := range k.eventDrafts {
		r := e.Reconcile
		if r == nil || k.isCopy {
			continue
		}
		report := func(problem, help string) {
			k.add(diag.New(diag.ReconcileInvalid, r.Pos, "%s", problem).WithHelp("%s", help))
		}
		if !e.keyWord.isSet() {
			report("reconcile needs an event key to match rows with events",
				"add key: to "+e.TypeName())
		}
		switch {
		case k.Relay.Retention == 0:
			report("reconcile needs relay.retention, because published events are deleted",
				"add relay: {retention: 72h}")
		case r.Within >= k.Relay.Retention:
			report("within is not shorter than relay.retention, so no row would be checked",
				"shorten within, or extend relay.retention")
		}
	}
}
