package importer

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// A message that the catalogue lacks is either new, or one that the team has left out. To tell them
// apart, an import lists the origins that it has seen in comments, which every release can read.

const seenComment = "# import --update has seen:"

var seenLine = regexp.MustCompile(`(?m)^[ \t]*` + seenComment + `(.*)$`)

// listedOrigins returns the origins in the comments of a text.
func listedOrigins(text string) (origins []string) {
	for _, line := range seenLine.FindAllStringSubmatch(text, -1) {
		origins = append(origins, strings.Fields(line[1])...)
	}
	return origins
}

// findLeftOut returns the messages without an event that are not new.
func (c *converter) findLeftOut() map[*event]bool {
	isListed := c.seenOrigins()
	hasEvent := map[string]bool{} // by name, and by record
	for _, old := range c.existingEvents {
		hasEvent[old.name] = true
		hasEvent[old.record] = old.record != ""
	}

	// Release 0.6 wrote no list, and release 0.7 listed only records. The lock then shows what an
	// earlier import of the same files has met.
	var wasEvent, wasDefined map[string]bool
	isSeen := func(origin string) bool { return isListed[origin] }
	isMatched := func(e *event) bool { return e.old != nil }
	isRepeated := len(isListed) == 0 || slices.ContainsFunc(c.events, isMatched)
	if isRepeated && !slices.ContainsFunc(c.seen, isSeen) {
		wasEvent, wasDefined = c.lockedMessages()
	}

	leftOut := map[*event]bool{}
	for _, e := range c.events {
		switch {
		case e.old != nil, e.definition != nil && hasEvent[e.record]:
		case isListed[e.origin], wasEvent[e.name] && !hasEvent[e.name]:
			leftOut[e] = true
		case wasDefined[e.origin]:
			leftOut[e] = true
			c.notes.Add(assumption(e.at.pos(), "%s is not new, so it is assumed to have no event "+
				"on purpose; to add one, set --messages %[1]s", e.record))
		}
	}
	return leftOut
}

// seenOrigins returns the listed origins. If a document has moved, as its events show, they include
// the origins that its messages have now.
func (c *converter) seenOrigins() map[string]bool {
	movedTo := map[string]string{}
	for _, e := range c.events {
		if e.old != nil && e.old.origin != "" {
			from, _, _ := strings.Cut(e.old.origin, "#")
			movedTo[from], _, _ = strings.Cut(e.origin, "#")
		}
	}

	isListed := map[string]bool{}
	for _, origin := range listedOrigins(string(c.withMoves(c.Existing))) {
		isListed[origin] = true
		if file, name, _ := strings.Cut(origin, "#"); movedTo[file] != "" {
			isListed[movedTo[file]+"#"+name] = true
		}
	}
	return isListed
}

// lockedModel returns the model of the existing catalogue's lock, which is empty if there is none.
func (c *converter) lockedModel() lock.Model {
	if c.ExistingDir == nil {
		return lock.Model{}
	}
	data, _ := fs.ReadFile(c.ExistingDir, lock.Name)
	locked, err := lock.Parse(data)
	if err != nil {
		return lock.Model{} // generate reports the error.
	}
	return locked.Model
}

// lockedMessages returns the events that the lock has or remembers, and the messages of its
// Protobuf definitions.
func (c *converter) lockedMessages() (events, messages map[string]bool) {
	model := c.lockedModel()
	events, messages = map[string]bool{}, map[string]bool{}
	for name := range model.Removed {
		events[name] = true
	}

	isParsed := map[string]bool{}
	for name, e := range model.Events {
		events[name] = true
		if isParsed[e.Definition] {
			continue
		}
		isParsed[e.Definition] = true
		for _, record := range protoscan.Parse(e.Definition).Messages() {
			messages[record] = true
		}
	}
	return events, messages
}

// writeSeen returns a catalogue's main file with a line for each origin that it does not list.
func (c *converter) writeSeen(data []byte) []byte {
	data = c.withMoves(data)
	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	list := placement{indexOf: map[string]int{}, end: len(lines)}
	for i, line := range lines {
		for _, origin := range listedOrigins(line) {
			list.indexOf[origin] = i
			list.end = i + 1
		}
	}

	added := list.place(c.seen)
	if len(added) == 0 {
		return data
	}
	var b strings.Builder
	for i := range len(lines) + 1 {
		if i == len(lines) && len(list.indexOf) == 0 {
			b.WriteString("\n")
		}
		for _, origin := range added[i] {
			b.WriteString(seenComment + " " + origin + "\n")
		}
		if i < len(lines) {
			b.WriteString(lines[i] + "\n")
		}
	}
	return []byte(b.String())
}

// placement chooses where new names go in an existing list. Appending them all would make two
// branches conflict whenever both add one.
type placement struct {
	indexOf map[string]int // of the existing names
	end     int            // the index after the last one
}

// place returns the new names, by the index before which they go. Each follows the name that
// precedes it in names. If the list has none of the names, they go in alphabetical order.
func (p placement) place(names []string) map[int][]string {
	if len(names) == 0 {
		return nil
	}
	at := p.end
	isListed := func(name string) bool {
		_, found := p.indexOf[name]
		return found
	}
	if first := slices.IndexFunc(names, isListed); first >= 0 {
		at = p.indexOf[names[first]]
	} else {
		for name, i := range p.indexOf {
			if name > names[0] {
				at = min(at, i)
			}
		}
	}

	added, isAdded := map[int][]string{}, map[string]bool{}
	for _, name := range names {
		if isListed(name) {
			at = p.indexOf[name] + 1
		} else if !isAdded[name] {
			added[at] = append(added[at], name)
			isAdded[name] = true
		}
	}
	return added
}
