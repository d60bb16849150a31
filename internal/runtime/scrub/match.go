package scrub

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// The shorter a value is, the more evidence a match needs.
const (
	minFragment = 16 // any part of a longer value
	minAnywhere = 8  // a whole value, even within a word
	minFolded   = 3  // a whole word in either case, or the start of a truncated value
	minWord     = 2  // a whole word; a single character must be quoted or listed
)

// hide replaces each occurrence of the values in text. Its time is linear in the size of both.
func hide(text string, values map[string]bool) string {
	m := newMatcher(text)
	for value := range values {
		m.find(value)
		if folded := FoldUnicode(value); folded != value && folded != "" {
			m.find(folded)
		}
	}
	hidden, open := make([]bool, len(text)), 0
	for i := range hidden {
		open += m.starts[i]
		hidden[i] = open > 0
	}
	var out strings.Builder
	hiding := false
	for i, size := 0, 0; i < len(text); i += size {
		_, size = utf8.DecodeRuneInString(text[i:])
		hides := slices.Contains(hidden[i:i+size], true)
		if strings.HasPrefix(text[i:], Hidden) { // an error can be cleaned twice
			size, hides = len(Hidden), true
		}
		if !hides {
			out.WriteString(text[i : i+size])
		} else if !hiding {
			out.WriteString(Hidden)
		}
		hiding = hides
	}
	return out.String()
}

// matcher indexes all the views of an error's text.
type matcher struct {
	starts []int // for each byte of the text, how many matches start there less those that end
	views  []view
	folded []string
	// parts has the places of all substrings of one length, in lower case. Lengths are indexed on
	// first use. tails has those that a truncation may have cut short.
	parts [minFragment + 1]index
	tails index
}

type place struct{ view, at int32 }

type index map[string][]place

func (x index) add(part string, view, at int) {
	x[part] = append(x[part], place{int32(view), int32(at)})
}

// truncation matches the ends that MySQL, PostgreSQL and loggers give a value that they cut short.
var truncation = regexp.MustCompile(`\.\.\.|…|' for key `)

func newMatcher(text string) *matcher {
	m := &matcher{starts: make([]int, len(text)+1), views: viewsOf(text), tails: index{}}
	for n, v := range m.views {
		folded := fold(v.text)
		m.folded = append(m.folded, folded)
		ends := v.ends
		for _, found := range truncation.FindAllStringIndex(folded, -1) {
			ends = append(ends, found[0])
		}
		for _, end := range ends {
			for at := max(0, end-minFragment+1); at <= end-minFolded; at++ {
				if !joins(folded, at) {
					m.tails.add(folded[at:end], n, at)
				}
			}
		}
	}
	return m
}

func (m *matcher) partsOf(length int) index {
	if m.parts[length] == nil {
		m.parts[length] = index{}
		for n, text := range m.folded {
			for at := 0; at+length <= len(text); at++ {
				m.parts[length].add(text[at:at+length], n, at)
			}
		}
	}
	return m.parts[length]
}

func (m *matcher) find(value string) {
	folded := fold(value)
	for n := minFolded; n < min(len(folded), minFragment); n++ {
		m.take(m.tails, folded[:n])
	}
	if len(value) >= minAnywhere {
		n := min(len(folded), minFragment)
		for at, parts := 0, m.partsOf(n); at+n <= len(folded); at++ {
			m.take(parts, folded[at:at+n])
		}
		return
	}
	for _, p := range m.partsOf(len(value))[folded] {
		if text, at := m.views[p.view].text, int(p.at); standsAlone(text, at, value) {
			m.mark(p, len(value))
		}
	}
}

// take hides every occurrence of part, and removes it from the index so that this happens once.
func (m *matcher) take(x index, part string) {
	if places, found := x[part]; found {
		for _, p := range places {
			m.mark(p, len(part))
		}
		delete(x, part)
	}
}

func (m *matcher) mark(p place, length int) {
	origins := m.views[p.view].origins
	from, to := origins[p.at].from, origins[int(p.at)+length-1].to
	m.starts[from]++
	m.starts[to]--
}

// standsAlone reports whether the short value at a position is more than a coincidence.
func standsAlone(text string, at int, value string) bool {
	end := at + len(value)
	switch {
	case joins(text, at) || joins(text, end):
		return false
	case len(value) >= minFolded:
		return true
	case text[at:end] != value:
		return false
	case len(value) >= minWord:
		return true
	}
	before := strings.TrimSuffix(text[:at], " ")
	return before != "" && strings.IndexByte(`'"([=:,`, before[len(before)-1]) >= 0 &&
		(end == len(text) || strings.IndexByte(`'")]},;`, text[end]) >= 0)
}

// joins reports whether a position is within a word. Only ASCII counts, since some scripts have no
// spaces.
func joins(text string, at int) bool {
	return at > 0 && at < len(text) && isAlphanumeric(text[at-1]) && isAlphanumeric(text[at])
}

func isAlphanumeric(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c|' ' && c|' ' <= 'z' }

// fold converts ASCII to lower case, which keeps the positions.
func fold(text string) string {
	out := []byte(text)
	for i, c := range out {
		if 'A' <= c && c <= 'Z' {
			out[i] = c | ' '
		}
	}
	return string(out)
}
