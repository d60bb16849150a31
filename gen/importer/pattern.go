package importer

import (
	"regexp"
	"slices"
	"strings"
)

// Pattern matches the topics that a channel can stand for.
type Pattern struct{ readings []reading }

// reading is one interpretation of an address.
type reading struct {
	included *regexp.Regexp
	excluded []*regexp.Regexp
	// nameOf returns the broker's name for a topic. It is nil if that is the topic's own name.
	nameOf func(topic string) string
}

// MatchString reports whether the channel stands for a topic.
func (p *Pattern) MatchString(topic string) bool {
	return slices.ContainsFunc(p.readings, func(r reading) bool {
		name := topic
		if r.nameOf != nil {
			name = r.nameOf(topic)
		}
		matches := func(x *regexp.Regexp) bool { return x.MatchString(name) }
		return matches(r.included) && !slices.ContainsFunc(r.excluded, matches)
	})
}

// lookaround matches an assertion of Java's and Python's expressions, which package regexp lacks.
// The assertion can contain one level of groups.
var lookaround = regexp.MustCompile(`\(\?(<?[=!])((?:\\.|[^\\()]|\((?:\\.|[^\\()])*\))*)\)`)

// add adds a regular expression. It ignores an invalid one, which may have been meant otherwise.
// Without its assertions an expression matches more, so add drops those that it cannot follow
// exactly.
func (p *Pattern) add(expression string, nameOf func(string) string) {
	bare := lookaround.ReplaceAllString(expression, "")
	whole := "^(?:" + bare + ")"
	if !strings.HasPrefix(expression, "^") { // librdkafka's patterns can match a prefix
		whole += "$"
	}
	included, err := regexp.Compile(whole)
	if err != nil {
		return
	}

	r := reading{included: included, nameOf: nameOf}
	for _, at := range lookaround.FindAllStringSubmatchIndex(expression, -1) {
		before := lookaround.ReplaceAllString(expression[:at[0]], "")
		kind, assertion := expression[at[2]:at[3]], expression[at[4]:at[5]]
		appliesAlways := literalStart.MatchString(before) && !hasAlternatives(bare)
		excluded, err := regexp.Compile("^" + before + "(?:" + assertion + ")")
		if kind == "!" && appliesAlways && err == nil {
			r.excluded = append(r.excluded, excluded)
		}
	}
	p.readings = append(p.readings, r)
}

var (
	literalStart = regexp.MustCompile(`^\^?([\w-]|\\?\.)*$`)
	innerGroup   = regexp.MustCompile(`\([^()]*\)`)
)

// hasAlternatives reports whether an expression may have a "|" outside its groups.
func hasAlternatives(expression string) bool {
	return strings.Contains(innerGroup.ReplaceAllString(expression, ""), "|")
}
