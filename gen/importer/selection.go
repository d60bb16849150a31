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
	c.addNamedSchemas(roots)
	c.assignEventOrigins()
	for _, e := range c.events {
		if !e.isPart && (e.definition == nil || e.definition.isUsualEvent) {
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
		isUnwanted = func(e *event) bool { return isLeftOut[e] || e.isPart && e.old == nil }
	}
	isWanted := func(e *event) bool { return !isUnwanted(e) }
	omitted := slices.DeleteFunc(slices.Clone(c.events), isWanted)
	c.events = slices.DeleteFunc(c.events, isUnwanted)
	c.omitsMessages = len(omitted) > 0

	c.nameEvents(omitted)
}

// nameEvents gives each message the name of its existing event, or else a name that the catalogue
// lacks. Afterwards c.names holds only the Go names of these events.
func (c *converter) nameEvents(omitted []*event) {
	c.names, c.versions = c.existingNames(), map[string]versionRange{}
	for _, old := range c.existingEvents {
		name, version := splitVersion(old.name)
		c.versions[name] = c.versions[name].with(version)
	}

	var apart []*event // those that would leave a gap between versions
	for _, e := range c.events {
		switch name, version := e.nameFor(e.labels[0]); {
		case e.old != nil:
			e.name = e.old.name
		case c.versions[name].leavesGap(version) && e.restored == nil:
			apart = append(apart, e)
		default:
			c.nameEvent(e)
		}
	}
	c.nameVersionsApart(apart, omitted)

	c.names = typeNames()
	for _, e := range c.events {
		c.names.add(goNamesOfEvent(splitVersion(e.name))...)
	}
}

// nameVersionsApart names the events that did not fit when their turn came. A document can list
// versions in any order, so the nearest ones go first, and may close the gap for the others.
func (c *converter) nameVersionsApart(apart, omitted []*event) {
	distances := map[*event]int{}
	for _, e := range apart {
		name, version := e.nameFor(e.labels[0])
		distances[e] = max(version-c.versions[name].last, c.versions[name].first-version)
	}
	slices.SortStableFunc(apart, func(a, b *event) int { return distances[a] - distances[b] })

	for _, e := range apart {
		name, version := e.nameFor(e.labels[0])
		taken := c.versions[name]
		c.nameEvent(e)
		if taken.leavesGap(version) && c.spend(e.at, len(omitted)) {
			c.explainGap(e, taken, omitted)
		}
	}
}

// explainGap reports that an event could not have its own name, because a catalogue allows no gap
// between versions. If only the choice of messages has made the gap, it ends the import, because
// the name is also the event's type on the wire.
func (c *converter) explainGap(e *event, taken versionRange, omitted []*event) {
	name, version := e.nameFor(e.labels[0])
	nearest := min(max(version, taken.first), taken.last)
	gap := fmt.Sprintf("%s@%d would leave a gap beside version %d", name, version, nearest)

	var missing []string
	for _, other := range omitted {
		otherName, between := other.nameFor(other.labels[0])
		if otherName == name && min(version, nearest) < between && between < max(version, nearest) {
			missing = append(missing, other.labels[0])
		}
	}
	if missing != nil {
		c.fail(e.at.pos(), "%s; add %s to --messages, or leave out one of the two versions", gap,
			strings.Join(missing, ","))
		return
	}
	c.assumed(e.at, "%s, so the event is named %s", gap, e.name)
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
