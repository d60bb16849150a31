package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// lint reports what is valid, but probably a mistake. The catalogue must have no errors.
func lint(c *draft, list *diag.List) {
	l := &linter{draft: c, list: list}
	for _, step := range lints {
		step(l)
	}
}

// lints run in this order. The last two change the diagnostics that the others have reported.
var lints = []func(*linter){
	(*linter).lintEmptyCatalogue,
	(*linter).lintMissingDocs,
	(*linter).lintPastTense,
	(*linter).lintUnhandledEvents,
	(*linter).lintFloatMoney,
	(*linter).lintUnusedTypes,
	(*linter).lintConsumerLoops,
	(*linter).lintNumberTypes,
	(*linter).lintUniqueKeys,
	(*linter).lintHeaders,
	(*linter).lintQueues,
	(*linter).lintJobs,
	(*linter).lintEndpoints,
	(*linter).lintMissingSubjects,
	(*linter).lintUnrecordedSchemas,
	(*linter).lintDroppedFields,
	(*linter).lintClosedEnums,
	(*linter).lintDeprecatedEvents,
	(*linter).lintSchemaNames,
	(*linter).dropIgnoredLints,
}

type linter struct {
	*draft
	list *diag.List
}

func (l *linter) lintEmptyCatalogue() {
	if len(l.Events)+len(l.Consumers)+len(l.Jobs)+len(l.Endpoints) == 0 && !l.TypesOnly() {
		l.list.Add(diag.New(diag.LintCatalogueEmpty, l.pos, "the catalogue has no events").
			WithHelp("add one under events, such as order.placed@1"))
	}
}

func (l *linter) lintMissingDocs() {
	for _, e := range l.eventDrafts {
		if e.Doc == "" {
			l.list.Add(diag.New(diag.LintEventDoc, e.Pos, "%s has no doc", e.TypeName()).
				WithHelp("describe the event for its consumers"))
		}
	}
}

// lintHeaders reports headers that Kafka's or NATS's publisher rejects. They are not errors,
// because the catalogue does not name its broker, and the headers work on other brokers.
func (l *linter) lintHeaders() {
	for _, e := range l.eventDrafts {
		for _, p := range e.headerPairs {
			var broker string
			switch name := strings.ToLower(p.Key.Text); {
			case name == "content-type" && strings.HasPrefix(p.Value.Text, "application/json"):
				continue
			case name == "content-type", strings.HasPrefix(name, "ce_"):
				broker = "Kafka"
			case strings.HasPrefix(name, "nats-"):
				broker = "NATS"
			default:
				continue
			}
			l.list.Add(diag.New(diag.LintHeaderBroker, p.Key.Pos,
				"header %q is reserved on %s, where every %s would become a dead letter",
				p.Key.Text, broker, e.TypeName()).WithHelp("rename or remove the header"))
		}
	}
}

// irregular are past participles that do not end in -ed.
var irregular = func() map[string]bool {
	m := map[string]bool{}
	for word := range strings.FieldsSeq(`
		arisen awoken become begun bent bet bound bought broken brought built burnt caught chosen
		come cut dealt done drawn driven dropped dug eaten fallen fed felt fought found forbidden
		foregone forgotten forgiven frozen given gone got gotten ground grown had heard held hidden
		hit kept known laid led left lent let lost made meant met mistaken overdrawn overridden
		overtaken overwritten paid prepaid proven put read rebuilt redone repaid resent reset
		resold rewritten risen run said seen sent set shaken shipped shown shut slid sold sought
		spent split spread spun stolen stood stopped stuck sunk swapped swept taken taught thrown
		told torn understood undone unpaid unset upheld withdrawn withheld won worn written`) {
		m[word] = true
	}
	return m
}()

// lintPastTense reports events whose name has no past participle after the noun.
func (l *linter) lintPastTense() {
	for _, e := range l.eventDrafts {
		last := e.Name[strings.LastIndexByte(e.Name, '.')+1:]
		past := func(word string) bool {
			return strings.HasSuffix(word, "ed") && len(word) > 3 || irregular[word]
		}
		if !slices.ContainsFunc(strings.Split(last, "_"), past) {
			l.list.Add(diag.New(diag.LintEventTense, e.Pos,
				"%s is not named in the past tense", e.TypeName()).
				WithHelp("end its name with a past participle, as order.placed does"))
		}
	}
}

// lintUnhandledEvents reports events that no consumer handles. It skips a catalogue without
// consumers, whose events are presumably handled by other services.
func (l *linter) lintUnhandledEvents() {
	if len(l.consumerDrafts) == 0 {
		return
	}
	for _, e := range l.eventDrafts {
		handles := func(c *consumerDraft) bool {
			return slices.Contains(c.Handles, e.Event) ||
				slices.ContainsFunc(c.Lifts, func(l *Lift) bool { return l.From == e.Event })
		}
		if !slices.ContainsFunc(l.consumerDrafts, handles) {
			l.list.Add(diag.New(diag.LintEventUnhandled, e.Pos,
				"no consumer of this catalogue handles %s", e.TypeName()))
		}
	}
}

var moneyWords = []string{
	"amount", "balance", "charge", "cost", "discount", "fare", "fee", "price", "refund", "revenue",
	"salary", "subtotal", "tax",
	"total", "wage",
}

func (l *linter) lintFloatMoney() {
	l.forEachField(func(f *fieldDraft) {
		looksLike := func(word string) bool {
			return slices.Contains(moneyWords, strings.TrimSuffix(word, "s"))
		}
		if innermost(f.Type).Scalar == Float64 && slices.ContainsFunc(strings.Split(f.Name, "_"),
			looksLike) {
			l.list.Add(diag.New(diag.LintFloatMoney, f.expr.pos,
				"%s looks like money, which a float64 would round", f.Name).
				WithHelp("use decimal, or int64 in the smallest unit"))
		}
	})
}

// innermost returns the element type inside any lists and maps, or r itself if it is neither.
func innermost(r Ref) Ref {
	for r.Elem != nil {
		r = *r.Elem
	}
	return r
}

func (l *linter) lintUnusedTypes() {
	used := typeSet{}
	for _, e := range l.eventDrafts {
		used.add(e.Payload)
		used.addFields(e.Fields)
	}
	for _, t := range l.Types {
		if t.Role != "" || l.TypesOnly() { // Other catalogues may import the type.
			used.add(t)
		}
	}
	for _, t := range l.typeDrafts {
		if !used[t.Type] && t.place == "" {
			l.list.Add(diag.New(diag.LintTypeUnused, t.Pos, "no event uses type %s", t.Name).
				WithHelp("remove it, or use it"))
		}
	}
	for _, i := range l.Imports {
		if len(i.Used()) == 0 {
			l.list.Add(diag.New(diag.LintImportUnused, i.Pos, "no consumer handles events from %s",
				i.Name).WithHelp("remove it, or handle one: handles: [%s:…]", i.Name))
		}
	}
}
