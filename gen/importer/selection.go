package importer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// This file decides which messages become events, and what those are called.

// chooseRecords returns the records that may become events: the top records that no other uses, or
// else all of them, and those that Options.Messages or an existing event names. tops is a part of
// all.
func (c *converter) chooseRecords(
	all, tops []*definition, used map[*definition]bool,
) []*definition {
	isUsed := func(d *definition) bool { return used[d] }
	if unused := slices.DeleteFunc(slices.Clone(tops), isUsed); len(unused) > 0 {
		tops = unused
	}
	for _, d := range tops {
		d.isUsualEvent = true
	}

	isNamed := setOf(c.Messages)
	hasEvent := map[string]bool{}
	for _, old := range c.existingEvents {
		hasEvent[old.record] = true
		hasEvent[old.wireType] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(d *definition) bool {
		return !d.isUsualEvent && !hasEvent[d.full] && !isNamed[d.full] && !isNamed[d.short]
	})
}

// selectEvents reduces the messages that were found to the events of the catalogue, and gives those
// their final names. In an update, a message that has an event always stays.
func (c *converter) selectEvents(roots []*node) {
	c.assignEventOrigins()
	for _, e := range c.events {
		if e.definition == nil || e.definition.isUsualEvent {
			c.seen = append(c.seen, e.origin)
		}
	}
	if c.Existing != nil {
		c.matchEvents(roots)
	}

	var isUnwanted func(*event) bool
	if c.Messages != nil {
		isChosen := c.findChosen(roots[0])
		isUnwanted = func(e *event) bool { return e.old == nil && !isChosen[e] }
	} else {
		isLeftOut := c.findLeftOut()
		isUnwanted = func(e *event) bool { return isLeftOut[e] }
	}
	found := len(c.events)
	c.events = slices.DeleteFunc(c.events, isUnwanted)
	c.omitsMessages = len(c.events) < found

	c.nameEvents()
}

// findChosen returns the messages that Options.Messages names. It ends the import unless each name
// stands for one schema.
func (c *converter) findChosen(at *node) map[*event]bool {
	byName := map[string][]*event{}
	for _, e := range c.events {
		for _, name := range e.selectors() {
			byName[name] = append(byName[name], e)
		}
	}

	isChosen := map[*event]bool{}
	for _, name := range c.Messages {
		var origins []string
		schemas := map[*node]bool{}
		for _, e := range byName[strings.ReplaceAll(name, " ", "")] {
			isChosen[e], schemas[e.at] = true, true
			origins = append(origins, e.origin)
		}
		if len(schemas) == 0 {
			c.fail(at.pos(), "--messages: the input files have no message %q%s", name,
				c.exampleOfMessage())
		} else if len(schemas) > 1 {
			c.fail(at.pos(), "--messages: %q can be %s; give the full name", name,
				strings.Join(origins, " or "))
		}
	}
	return isChosen
}

func (c *converter) exampleOfMessage() string {
	if len(c.events) == 0 {
		return ""
	}
	return fmt.Sprintf("; give a name such as %q", c.events[0].labels[0])
}

// selectors returns the names, without spaces, by which Options.Messages can choose a message.
func (e *event) selectors() []string {
	names := []string{e.origin, e.labels[0]}
	if e.definition == nil {
		unversioned, _ := splitVersion(e.name)
		label, _, _ := strings.Cut(e.labels[0], "@")
		names = append(names, label, e.wireType, e.record, e.name, unversioned)
		if e.at.isDefinition() {
			names = append(names, e.at.key)
		}
		for _, value := range e.declared {
			names = append(names, value)
		}
	}
	for i, name := range names {
		names[i] = strings.ReplaceAll(name, " ", "")
	}
	return distinct(names...)
}

// nameEvents gives each message the name of its existing event, or else a name that the catalogue
// lacks. Afterwards c.names holds only the Go names of these events.
func (c *converter) nameEvents() {
	c.names, c.versions = c.existingNames(), map[string]int{}
	for _, old := range c.existingEvents {
		name, version := splitVersion(old.name)
		c.versions[name] = max(c.versions[name], version)
	}
	for _, e := range c.events {
		if e.old != nil {
			e.name = e.old.name
		} else {
			c.nameEvent(e)
		}
	}

	c.names = typeNames()
	for _, e := range c.events {
		c.names.add(goNamesOfEvent(splitVersion(e.name))...)
	}
}

// existingNames returns the Go names that generated code and the existing catalogue use.
func (c *converter) existingNames() names {
	taken := typeNames()
	for _, old := range c.existingEvents {
		for _, name := range append([]string{old.name}, old.previousNames...) {
			taken.add(goNamesOfEvent(splitVersion(name))...)
		}
	}
	for _, t := range under(c.existing, "types").Pairs {
		name := t.Key.Text
		taken.add(name, name+"Values", "Unknown"+name)
		for _, former := range under(t.Value, "previous_names").Items {
			taken.add(former.Text)
		}
		for _, item := range under(t.Value, "enum").Items {
			if len(item.Pairs) == 1 {
				taken.add(name + item.Pairs[0].Key.Text)
			} else {
				taken.add(name + catalogue.ConstantName(item.Text))
			}
		}
	}
	return taken
}
