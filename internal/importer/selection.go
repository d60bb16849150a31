package importer

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// This file decides which Avro records and Protobuf messages become events. A record that the
// catalogue lacks is either new, or one that the team has left out. To tell them apart, an import
// lists the records that it has seen in a comment, which every release can read.

const seenComment = "# import --update has seen:"

var seenLine = regexp.MustCompile(`(?m)^[ \t]*` + seenComment + `(.*)$`)

// chooseRecords returns the records that become events. Without Options.Messages, these are the top
// records that no other uses, or else all of them, and those that have an event already. tops is a
// part of all.
func (c *converter) chooseRecords(
	all, tops []*definition, used map[*definition]bool,
) []*definition {
	isUsed := func(d *definition) bool { return used[d] }
	if unused := slices.DeleteFunc(slices.Clone(tops), isUsed); len(unused) > 0 {
		tops = unused
	}
	isUsual := map[*definition]bool{}
	for _, d := range tops {
		isUsual[d] = true
		c.seen = append(c.seen, d.full)
	}

	declared := c.declaredRecords()
	return slices.DeleteFunc(slices.Clone(all), func(d *definition) bool {
		if c.Messages != nil {
			return !slices.ContainsFunc(c.Messages, d.hasName)
		}
		return !isUsual[d] && !declared[d.full]
	})
}

func (d *definition) hasName(name string) bool { return name == d.full || name == d.short }

// checkChosen ends the import unless each of Options.Messages has selected one event.
func (c *converter) checkChosen(at *node) {
	for _, name := range c.Messages {
		var records []string
		for _, e := range c.events {
			if e.definition != nil && e.definition.hasName(name) {
				records = append(records, e.record)
			}
		}
		if len(records) == 0 {
			c.fail(at.pos(), "--messages: the input files have no Protobuf message or top-level "+
				"Avro record %q", name)
		} else if len(records) > 1 {
			c.fail(at.pos(), "--messages: %q can be %s; give the full name", name,
				strings.Join(records, " or "))
		}
	}
}

// declaredRecords returns the records that the existing catalogue's events name.
func (c *converter) declaredRecords() map[string]bool {
	records := map[string]bool{}
	for _, p := range under(c.existing, "events").Pairs {
		record := under(p.Value, "schema", "record").Text
		if record == "" {
			record = under(p.Value, "wire_type").Text
		}
		records[record] = true
	}
	return records
}

// dropDeleted removes the events that the existing catalogue lacks although their records are not
// new, and the types that only those events use. It follows the naming of types, so that the other
// types get the names of the first import.
func (c *converter) dropDeleted() {
	if c.Existing == nil || c.Messages != nil {
		return
	}
	known, declared, before := c.knownRecords(), c.declaredRecords(), len(c.events)
	c.events = slices.DeleteFunc(c.events, func(e *event) bool {
		isDeclared := declared[e.record] || under(c.existing, "events").Get(e.name) != nil
		isDeleted := e.definition != nil && !isDeclared && (known[e.record] || known[e.name])
		if isDeleted && !slices.Contains(listedRecords(c.Existing), e.record) {
			c.assumed(e.at, "%s is not new, so it is assumed to have no event on purpose; to add "+
				"one, set --messages %[1]s", e.record)
		}
		return isDeleted
	})
	if len(c.events) < before {
		c.dropUnusedTypes()
	}
}

// dropUnusedTypes counts the uses of types again. It removes the types that no event needs, and
// those that can now be written inside their event.
func (c *converter) dropUnusedTypes() {
	uses := map[*declaration]int{}
	var use func(d *declaration)
	use = func(d *declaration) {
		uses[d]++
		if d == nil || uses[d] > 1 {
			return
		}
		for _, t := range d.references() {
			use(t.named)
		}
	}
	for _, e := range c.events {
		use(e.payload.named)
	}

	for _, d := range c.types {
		d.uses = uses[d]
	}
	for _, e := range c.events {
		delete(uses, e.ownStruct())
	}
	c.types = slices.DeleteFunc(c.types, func(d *declaration) bool { return uses[d] == 0 })
}

// listedRecords returns the records in a catalogue's comments.
func listedRecords(catalogue []byte) (records []string) {
	for _, line := range seenLine.FindAllSubmatch(catalogue, -1) {
		records = append(records, strings.Fields(string(line[1]))...)
	}
	return records
}

// knownRecords returns the records that are not new. If the comments list none of this import's, as
// in the catalogues of release 0.6, it returns the lock's events and its definitions' messages.
func (c *converter) knownRecords() map[string]bool {
	known := map[string]bool{}
	for _, record := range listedRecords(c.Existing) {
		known[record] = true
	}
	isListed := func(record string) bool { return known[record] }
	if slices.ContainsFunc(c.seen, isListed) || c.ExistingDir == nil {
		return known
	}

	data, _ := fs.ReadFile(c.ExistingDir, lock.Name) // Without a lock, every record is new.
	locked, err := lock.Parse(data)
	if err != nil {
		return known
	}
	definitions := map[string]bool{}
	for name, e := range locked.Model.Events {
		known[name], definitions[e.Definition] = true, true
	}
	for name := range locked.Model.Removed {
		known[name] = true
	}
	for text := range definitions {
		for _, record := range protoscan.Parse(text).Messages() {
			known[record] = true
		}
	}
	return known
}

// appendSeen returns a catalogue's main file with comments for the records that it does not list.
func (c *converter) appendSeen(data []byte) []byte {
	isListed := map[string]bool{}
	for _, record := range listedRecords(data) {
		isListed[record] = true
	}
	var lines []string
	for _, record := range c.seen {
		last := len(lines) - 1
		switch {
		case isListed[record]:
		case last >= 0 && len(lines[last])+len(record) < 100:
			lines[last] += " " + record
		default:
			lines = append(lines, seenComment+" "+record)
		}
		isListed[record] = true
	}
	if lines == nil {
		return data
	}
	return slices.Concat(data, []byte("\n"+strings.Join(lines, "\n")+"\n"))
}
