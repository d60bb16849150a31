package catalogue

import (
	"maps"
	"slices"
	"strings"
)

// keepRemoved adds the messages and field names that only the event's earlier definition has.
// Registries refuse a version that drops a message, and buf refuses one that drops a field without
// reserving its number.
func (d *deriver) keepRemoved() {
	pkg, earlier := readDerived(d.event.derivation.earlier)
	if len(earlier) == 0 || pkg != d.namespace || earlier[0].name != d.messages[0].name {
		return // A schema with another name has no history.
	}
	slices.SortFunc(earlier, func(a, b *protoMessage) int {
		return strings.Compare(a.name, b.name)
	})
	for _, old := range earlier {
		i := slices.IndexFunc(d.messages, func(m *protoMessage) bool { return m.name == old.name })
		if i >= 0 {
			maps.Copy(d.messages[i].former, old.former)
			continue
		}
		old.doc = d.docLines("Only earlier versions use this message.", "", Ref{})
		d.messages = append(d.messages, old)
	}
}

// readDerived reads a definition that protoFile wrote. It finds no messages in any other text.
func readDerived(text string) (pkg string, messages []*protoMessage) {
	if !strings.Contains(text, NumbersComment) {
		return "", nil
	}
	m := &protoMessage{former: map[string]string{}}
	for line := range strings.Lines(text) {
		statement, formerKind, _ := strings.Cut(line, formerKindComment)
		words := strings.Fields(strings.TrimRight(statement, ";\n"))
		switch n := len(words); {
		case n < 2, words[0] == "//":
		case words[0] == "package":
			pkg = words[1]
		case words[0] == "message":
			m = &protoMessage{name: words[1], former: map[string]string{}}
			messages = append(messages, m)
		case words[0] == "reserved":
			m.former[strings.Trim(words[1], `"`)] = strings.TrimSpace(formerKind)
		case n > 3 && words[n-2] == "=":
			f := protoMember{kind: strings.Join(words[:n-3], " "), name: words[n-3]}
			m.fields = append(m.fields, f)
			m.former[f.name] = f.kind
		}
	}
	return pkg, messages
}
