package catalogue

import (
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// resolveFormerNames checks the previous names of types, events and consumers. Each must be a valid
// name that nothing uses now.
func (k *checker) resolveFormerNames() {
	for _, t := range k.typeDrafts {
		t.PreviousNames = k.former(t.previousWords, diag.TypeName, "a type", t.Name,
			func(name string) string {
				if exportedPattern.MatchString(name) {
					return name
				}
				return ""
			}, func(name string) bool { return k.typesByName[name] != nil })
		t.nameFormerConstants()
	}
	for _, e := range k.eventDrafts {
		e.PreviousNames = k.former(e.previousWords, diag.EventName, "an event", e.TypeName(),
			k.formerEvent, func(name string) bool { return k.eventsByName[name] != nil })
	}
	for _, c := range k.consumerDrafts {
		c.PreviousNames = k.former(c.previousWords, diag.ConsumerName, "a consumer", c.Name,
			func(name string) string {
				if snakePattern.MatchString(name) {
					return k.camel(name)
				}
				return ""
			}, func(name string) bool {
				return slices.ContainsFunc(k.consumerDrafts,
					func(other *consumerDraft) bool { return other.Name == name })
			})
	}
}

// assignFormerPartNames gives each object that is declared in place the Go names that follow from
// the previous names of its type or event. It skips names that are taken.
func (k *checker) assignFormerPartNames(s scope) {
	former := map[string][]Former{}
	for _, t := range k.typeDrafts {
		former[t.GoName] = t.PreviousNames
	}
	for _, e := range k.eventDrafts {
		former[e.GoName] = e.PreviousNames
	}
	for _, t := range k.typeDrafts {
		if t.owner == "" || !t.valid {
			continue
		}
		for _, f := range former[t.owner] {
			name := f.GoName + strings.TrimPrefix(t.GoName, t.owner)
			if _, taken := s.taken[name]; !taken && !slices.Contains(fixedNames, name) {
				s.taken[name] = claim{what: "the former name of " + t.Name, pos: t.Pos}
				t.PreviousNames = append(t.PreviousNames, Former{Name: name, GoName: name})
			}
		}
	}
}

// nameFormerConstants gives each constant of an enum a name for every former name of the type.
func (t *typeDraft) nameFormerConstants() {
	if t.Enum == nil {
		return
	}
	for i := range t.Enum.Values {
		v := &t.Enum.Values[i]
		for _, f := range t.PreviousNames {
			if name, ok := strings.CutPrefix(v.GoName, t.GoName); ok {
				v.PreviousGoNames = append(v.PreviousGoNames, f.GoName+name)
			}
		}
	}
}

// formerEvent returns the Go name for name@version, or "" if text is not a valid event name.
func (k *checker) formerEvent(text string) string {
	name, digits, _ := strings.Cut(text, "@")
	if !eventPattern.MatchString(name) || !versionPattern.MatchString(digits) {
		return ""
	}
	version, _ := strconv.Atoi(digits)
	return k.eventGoName(name, version)
}

// former checks and returns the previous names of a declaration whose current name is now. goName
// converts a name to Go, and returns "" if the name is invalid. exists reports whether a name is
// still in use.
func (k *checker) former(
	words []word, rule, what, now string, goName func(string) string, exists func(string) bool,
) []Former {
	var names []Former
	for _, w := range words {
		inGo := goName(w.text)
		switch {
		case inGo == "" || len(w.text) > maxName:
			k.add(diag.New(rule, w.pos, "%q cannot be a previous name of %s", w.text, what).
				WithHelp("write it as it appeared in the catalogue"))
		case exists(w.text):
			k.add(diag.New(diag.NameCollision, w.pos,
				"%q cannot be a previous name of %s: %s still has that name", w.text, now, what).
				WithHelp("remove it"))
		default:
			names = append(names, Former{Name: w.text, GoName: inGo})
		}
	}
	return names
}
