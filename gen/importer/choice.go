package importer

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// This file finds the messages and the schemas that Options.Messages names.

// addNamedSchemas adds the named objects that are not usually events, such as those that another
// schema uses, if Options.Messages or the origin of an existing event names them.
func (c *converter) addNamedSchemas(roots []*node) {
	isWanted, messages := setOf(withoutSpaces(slices.Clone(c.Messages)...)), c.messagesByName()
	for name := range messages {
		delete(isWanted, name)
	}
	hasEvent := c.schemasOfExistingEvents()
	isEvent := map[*node]bool{}
	for _, e := range c.events {
		isEvent[e.at] = true
	}

	for _, root := range roots {
		for _, n := range definitions(root) {
			name, version := new(event).nameFor(label(n))
			names := withoutSpaces(n.key, label(n), n.str("title"), name,
				fmt.Sprint(name, "@", version), c.originIn(n.doc, n.key))
			isNamed := slices.ContainsFunc(names,
				func(name string) bool { return isWanted[name] })
			isNeeded := isNamed || hasEvent[[2]string{filepath.Base(root.doc.path), n.key}]
			if !isNeeded || isEvent[n] || !c.isObject(n) {
				continue
			}

			before := len(c.events)
			c.schemaEvent(n, n, c.expand(n))
			for _, e := range c.events[before:] {
				e.isPart = true
			}
		}
	}
}

// schemasOfExistingEvents returns the base name of the file, and the schema's key, in the origin of
// each existing event. The base name still matches after the file has moved.
func (c *converter) schemasOfExistingEvents() map[[2]string]bool {
	schemas := map[[2]string]bool{}
	for _, old := range c.existingEvents {
		if origin, err := url.Parse(old.origin); err == nil {
			key, _, _ := strings.Cut(origin.Fragment, "/")
			schemas[[2]string{path.Base(origin.Path), key}] = true
		}
	}
	return schemas
}

// messagesByName returns the messages that each name can choose. A message's other names count only
// if no message has them as one of its own.
func (c *converter) messagesByName() map[string][]*event {
	byName, byOtherName := map[string][]*event{}, map[string][]*event{}
	for _, e := range c.events {
		for _, name := range e.selectors() {
			byName[name] = append(byName[name], e)
		}
		for _, name := range c.otherNames(e) {
			byOtherName[name] = append(byOtherName[name], e)
		}
	}
	maps.Copy(byOtherName, byName)
	return byOtherName
}

// otherNames returns the names that a document gives to a message besides those in its event: its
// title, its ids, its keys in a channel, and the name of its payload's schema.
func (c *converter) otherNames(e *event) []string {
	if e.definition != nil {
		return nil
	}
	names := []string{e.at.str("title"), e.at.str("messageId"), e.at.str("operationId")}
	if e.at.isDefinition() {
		names = append(names, label(e.at))
	}
	for _, entry := range c.targetOf(e.channel).get("messages").all() {
		if c.targetOf(entry) == e.at {
			names = append(names, entry.key)
		}
	}
	if schema := c.targetOf(e.schema); schema != nil && schema.isDefinition() {
		names = append(names, schema.key, label(schema), schema.str("title"))
	}
	return withoutSpaces(names...)
}

// targetOf follows one reference. It returns n if that is no reference, or cannot be resolved.
func (c *converter) targetOf(n *node) *node {
	if ref := n.get("$ref"); ref != nil {
		target, _ := c.resolve(ref) // Reading the message has reported any error.
		return cmp.Or(target, n)
	}
	return n
}

// findChosen returns the messages that Options.Messages names. It ends the import unless each name
// stands for one schema.
func (c *converter) findChosen(at *node) map[*event]bool {
	byName := c.messagesByName()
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
	return withoutSpaces(names...)
}

// withoutSpaces returns the distinct names as Options.Messages spells them.
func withoutSpaces(names ...string) []string {
	for i, name := range names {
		names[i] = strings.ReplaceAll(name, " ", "")
	}
	return distinct(names...)
}
