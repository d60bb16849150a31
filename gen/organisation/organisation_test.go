package organisation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// The tests edit these catalogues. Service a is the producer, and service b one of the others.
const (
	producer = "events: {x.made@1: {topic: t, wire_type: Made, payload: {size: int64, id: uuid}}}\n"
	follower = "imports: {up: a.yaml}\nconsumers: {reader: {handles: ['up:x.made@1']}}\n"
	repeater = producer + "consumers: {reader: {handles: [x.made@1], sources: [a]}}\n"
	external = "events: {y.seen@1: {topic: t, wire_type: Made, external: true, " +
		"payload: {size: int64}}}\nconsumers: {reader: {handles: [y.seen@1]}}\n"
)

func edit(text string, pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(text)
}

// parse completes a catalogue, whose imports are copies of the unedited producer.
func parse(t *testing.T, name, yaml string) *service {
	t.Helper()
	text := catalogue.Read(name+"/outbox.yaml", []byte("outboxgen: 1\nservice: "+name+
		"\ngo: {package: events, dir: events}\ndatabase: {engine: sqlite}\n"+yaml), nil)
	for _, i := range text.Imports {
		data, _ := parse(t, "a", producer).text.Cut(i.Events)
		i.Copy = catalogue.ReadCopy(i.CopyName(), data)
	}
	c, problems := text.Parse()
	if c == nil {
		t.Fatal(firstError(problems))
	}
	return &service{Catalogue: c, text: text, model: lock.Normalise(c)}
}

func of(services ...*service) *Organisation {
	o := &Organisation{Sources: map[string][]byte{}, services: map[string]*service{}}
	for _, s := range services {
		o.add(s)
	}
	return o
}

func TestCheckReportsEachContradictionOnce(t *testing.T) {
	t.Parallel()
	const (
		disagree = "SERVICES_AGREE b and a disagree about the "
		avro     = "topics: {t: {codec: avro}}\n"
		plain    = "topics: {t: {envelope: plain}}\n"
		scoped   = "propagate: [tenant]\nscope: tenant\n"
		agreed   = "breaking: {allow: [{rule: TOPIC_SAME, subject: x.made@1, reason: Agreed.}]}\n"
	)
	moved, retyped := edit(producer, "topic: t", "topic: u"), edit(producer, "int64", "bool")
	rewired := edit(producer, "Made", "Built")
	for _, c := range []struct{ name, a, b, want string }{
		{"current import", producer, follower, ""},
		{"producer's setting", edit(producer, "topic", "max_bytes: 900, topic"), follower, ""},
		{"equal declarations", producer, repeater, ""},
		{"external subset", producer, external, ""},
		{"other mode", producer + "topics: {t: {envelope: structured}}", external, ""},
		{"same name on another topic", moved, retyped, ""},
		{"compatible change", edit(producer, "id:", "more: 'bool?', id:"), follower,
			"warning IMPORT_BEHIND"},
		{"agreed change", moved + agreed, follower, "warning IMPORT_BEHIND"},
		{"imported topic", moved, follower, "error SERVICES_AGREE"},
		{"imported wire type", rewired, follower, "error SERVICES_AGREE"},
		{"imported payload", retyped, follower, "error SERVICES_AGREE"},
		{"imported version", edit(producer, "@1", "@2"), follower, "error SERVICE_EVENT_MISSING"},
		{"repeated topic", moved, repeater, "error SERVICE_EVENT_MISSING"},
		{"unlisted source", moved, edit(repeater, "[a]", "[a, c]"), ""},
		{"propagated scope", producer + scoped, follower + "propagate: [tenant]\n", ""},
		{"dropped scope", producer + scoped, follower, "error SERVICE_SCOPE_DROPPED"},
		{"dropped scope of a repeated event", producer + scoped, repeater,
			"error SERVICE_SCOPE_DROPPED"},
		{"scope of an external event", producer + scoped, external, ""},
		{"dropped header", producer + "propagate: [request-id]\n", follower, ""},
		{"codec", producer + avro, producer, "error " + disagree + "codec"},
		{"envelope", producer + plain, producer, "error " + disagree + "envelope"},
		{"wire type", rewired, producer, "error " + disagree + "wire type"},
		{"event", edit(producer, "x.made", "z.made"), producer, "error " + disagree + "event"},
		{"payload", retyped, producer, "error " + disagree + "payload"},
		{"external codec", producer + avro, external, "error " + disagree + "codec"},
		{"external envelope", producer + plain, external, "error " + disagree + "envelope"},
		{"external payload", retyped, external, "warning " + disagree + "payload"},
		{"external topic", moved, external, "warning " + disagree + "topic"},
		{"external wire type", rewired, external, "warning SERVICE_EVENT_MISSING"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var got []string
			for _, d := range of(parse(t, "a", c.a), parse(t, "b", c.b)).Check() {
				got = append(got, fmt.Sprintf("%s %s %s", d.Severity, d.Rule, d.Message))
			}
			if len(got) != min(len(c.want), 1) ||
				c.want != "" && !strings.HasPrefix(got[0], c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestAnUnlistedProducerIsReportedAndDrawn(t *testing.T) {
	t.Parallel()
	o := of(parse(t, "b", follower))
	if got := o.Check(); len(got) != 1 || got[0].Rule != "SERVICE_UNLISTED" {
		t.Errorf("got %v, want SERVICE_UNLISTED", got)
	}
	if page := string(o.Markdown()); !strings.Contains(page, `["a"]`) {
		t.Errorf("the page lacks the producer:\n%s", page)
	}
}

func TestTheOwnCatalogueReplacesTheListedOne(t *testing.T) {
	t.Parallel()
	o := of(parse(t, "a", producer), parse(t, "b", follower))
	before := o.Check()
	own := parse(t, "a", edit(producer, "@1", "@2"))
	o.AddOwn(own.Catalogue, own.text)
	if after := o.Check(); before.HasErrors() || !after.HasErrors() {
		t.Errorf("got %v and then %v, want an error only afterwards", before, after)
	}
}

func TestChangesNameTheirConsumers(t *testing.T) {
	t.Parallel()
	const all = "[reader of b reader of c reader of d reader of e]"
	o := of(parse(t, "b", follower), parse(t, "c", repeater), parse(t, "d", external),
		parse(t, "e", edit(external, "wire_type: Made,", "", "true", "{type: none, id: broker}")),
		parse(t, "f", edit(repeater, "[a]", "[z]")), parse(t, "g", edit(external, "Made", "Other")))
	old := parse(t, "a", producer).model
	for _, c := range []struct{ service, from, to, want string }{
		{"a", "int64", "bool", "FIELD_SAME_TYPE " + all},
		{"a", "id:", "more: 'bool?', id:", " " + all},
		{"a", "topic: t", "topic: u", "TOPIC_SAME " + all},
		{"a", "x.made@1: {", "x.built@1: {previous_names: [x.made@1], ", "EVENT_NO_DELETE " + all},
		{"a", "}}}", "}}, x.made@2: {topic: t, payload: {id: uuid}}}", "READERS_FIRST " + all},
		{"a", "}}}", "}}, z.made@1: {topic: u, payload: {id: uuid}}}", " []"},
		{"a", "topic", "retry: {max_attempts: 3}, topic", " []"},
		{"renamed", "", "", "SERVICE_SAME " + all},
	} {
		next := parse(t, c.service, edit(producer, c.from, c.to)).model
		changes := compat.Compare(old, next)
		compat.NameConsumers(changes, old, next, o.Consumers(old, c.service))
		if got := fmt.Sprintf("%s %v", changes[0].Rule, changes[0].Consumers); got != c.want {
			t.Errorf("%s: got %s, want %s", changes[0].Text, got, c.want)
		}
	}
}

func TestAFieldIsPersonalIfOnlyItsReaderSaysSo(t *testing.T) {
	t.Parallel()
	reader := parse(t, "b", edit(external, "int64", "{type: int64, pii: true}"))
	page := string(of(parse(t, "a", producer), reader).Markdown())
	if want := "| a | t | size | reader of b |"; !strings.Contains(page, want) {
		t.Errorf("the page lacks %q:\n%s", want, page)
	}
}
