package importer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// maxName leaves room for a number and a version within the catalogue's 100 characters.
const maxName = 72

var reservedTypes, reservedFields = catalogue.ReservedNames()

// names is a scope of Go names.
type names struct {
	used map[string]bool
	last map[string]int // the number last tried after each name
}

func newNames() names { return names{map[string]bool{}, map[string]int{}} }

func typeNames() names { return names{setOf(reservedTypes), map[string]int{}} }

// next returns name the first time, and then name2, name3 and so on.
func (s names) next(name, separator string) string {
	if s.last[name]++; s.last[name] == 1 {
		return name
	}
	return name + separator + strconv.Itoa(s.last[name])
}

// take claims all of some names, or none.
func (s names) take(all ...string) bool {
	if slices.ContainsFunc(all, func(name string) bool { return s.used[name] }) {
		return false
	}
	s.add(all...)
	return true
}

// add marks names as used, whether or not they are free.
func (s names) add(all ...string) {
	for _, name := range all {
		s.used[name] = true
	}
}

// claim returns a free name.
func (s names) claim(name string) string {
	for {
		if candidate := s.next(name, ""); s.take(candidate) {
			return candidate
		}
	}
}

// claimField returns a field name whose Go name is free.
func (s names) claimField(name string) string {
	for {
		if candidate := s.next(name, "_"); s.take(catalogue.GoName(candidate)) {
			return candidate
		}
	}
}

var accents = regexp.MustCompile(`\p{Mn}`)

// snake returns the ASCII words of a name in snake_case, or "" if it has none. Accents are removed.
func snake(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		name = accents.ReplaceAllString(norm.NFKD.String(strings.ReplaceAll(name, "ß", "ss")), "")
	}
	between := func(i int, low, high byte) bool {
		return i >= 0 && i < len(name) && low <= name[i] && name[i] <= high
	}
	var b []byte
	for i := 0; i < len(name) && len(b) < maxName; i++ {
		switch {
		case between(i, 'a', 'z'), between(i, '0', '9'):
			b = append(b, name[i])
		case !between(i, 'A', 'Z'):
			b = append(b, ' ')
		case !between(i-1, 'A', 'Z'), between(i+1, 'a', 'z') && name[i+1:] != "s":
			b = append(b, ' ', name[i]+'a'-'A')
		default:
			b = append(b, name[i]+'a'-'A')
		}
	}
	return strings.Join(strings.Fields(string(b)), "_")
}

// identifier is snake, with a prefix if the result would not start with a letter.
func identifier(name, prefix string) string {
	if name = snake(name); name < "a" {
		return strings.TrimSuffix(prefix+"_"+name, "_")
	}
	return name
}

func spellSign(name string) string {
	for sign, word := range map[string]string{"+": "plus ", "-": "minus ", "*": "all "} {
		if rest, ok := strings.CutPrefix(name, sign); ok {
			return word + rest
		}
	}
	return name
}

func fieldName(jsonName string) string { return identifier(spellSign(jsonName), "field") }

func exported(name string) string { return catalogue.GoName(identifier(name, "value")) }
