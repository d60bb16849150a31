package catalogue

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// initialisms are the words that Go writes in capitals throughout.
var initialisms = func() map[string]bool {
	m := map[string]bool{}
	for word := range strings.FieldsSeq(`
		acl api ascii cpu css dns eof guid html http https id ip json lhs qps ram rhs rpc sla smtp
		sql ssh tcp tls ttl udp ui uid uuid uri url utf8 vm xml xmpp xsrf xss`) {
		m[word] = true
	}
	return m
}()

// spellings has a catalogue's own initialisms, by the word in lower case. It may be nil.
type spellings map[string]string

// defaultSpellings is for names that go.initialisms must not change.
var defaultSpellings spellings

var initialismPattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*$`)

// initialisms reads go.initialisms. A word that starts with a capital keeps its spelling, such as
// OAuth, and any other word is written in capitals.
func (d *decoder) initialisms(p source.Pair, g *Go) {
	if len(p.Value.Items) == 0 {
		return
	}
	g.Initialisms = map[string]string{}
	for _, w := range d.texts(p) {
		if !d.named(diag.GoName, w, initialismPattern.MatchString(w.text), "an initialism",
			"write one word of letters and digits, such as SKU") {
			continue
		}
		if !exportedPattern.MatchString(w.text) {
			w.text = strings.ToUpper(w.text)
		}
		g.Initialisms[strings.ToLower(w.text)] = w.text
	}
}

// camel turns a snake_case or dotted name into an exported Go name: order_id becomes OrderID.
func (s spellings) camel(name string) string {
	var b strings.Builder
	for _, word := range strings.FieldsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) &&
			!unicode.IsDigit(r)
	}) {
		b.WriteString(s.camelWord(word))
	}
	return b.String()
}

func (s spellings) camelWord(word string) string {
	lower := strings.ToLower(word)
	if s[lower] != "" {
		return s[lower]
	}
	if initialisms[lower] {
		return strings.ToUpper(word)
	}
	if own := s[strings.TrimSuffix(lower, "s")]; own != "" {
		return own + "s"
	}
	if singular, ok := strings.CutSuffix(lower, "s"); ok && initialisms[singular] {
		return strings.ToUpper(singular) + "s"
	}
	return strings.ToUpper(lower[:1]) + lower[1:]
}

// enumGoName names the constant of a value. A value of one word keeps its capitals: Currency and
// USD become CurrencyUSD.
func (s spellings) enumGoName(typeName, value string) string {
	if !strings.ContainsAny(value, "_-. :/") && strings.ToLower(value) != value {
		return typeName + strings.ToUpper(value[:1]) + value[1:]
	}
	return typeName + s.camel(value)
}

func (s spellings) eventGoName(name string, version int) string {
	return fmt.Sprintf("%sV%d", s.camel(name), version)
}

// eventFileName returns the name of an event's generated file. The go command gives a meaning to
// suffixes such as _test and _linux before the first dot. Event files therefore have their version
// there, and consumer files have _consumer.

func eventFileName(name string, version int) string {
	return fmt.Sprintf("%s_v%d.gen.go", strings.ReplaceAll(name, ".", "_"), version)
}

func consumerFileName(name string) string { return name + "_consumer.gen.go" }
