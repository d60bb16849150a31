package importer

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/source"
	recording "github.com/outboxgen/outboxgen/internal/shape"
)

// This file finds the event that the existing catalogue has for each message of an update.

// existingEvent is what the existing catalogue says about the message of one of its events.
type existingEvent struct {
	name, topic, wireType string
	previousNames         []string
	record, origin        string   // "" if unknown
	file                  string   // the absolute path of its schema, or "" if unknown
	members               []string // the JSON names of its payload's fields
	hasNamedPayload       bool
}

// readExistingEvents returns the events of the existing catalogue, which was read from files.
func (c *converter) readExistingEvents(files map[string][]byte) (all []*existingEvent) {
	for _, p := range under(c.existing, "events").Pairs {
		old := &existingEvent{
			name:     p.Key.Text,
			topic:    under(p.Value, "topic").Text,
			wireType: under(p.Value, "wire_type").Text,
			record:   under(p.Value, "schema", "record").Text,
			origin:   c.origins[declarationKey{"events", p.Key.Text}],
			members:  membersOfPayload(c.existing, under(p.Value, "payload")),
		}
		old.hasNamedPayload = under(p.Value, "payload").Kind == source.Scalar
		old.topic = cmp.Or(old.topic, under(c.existing, "defaults", "topic").Text)
		for _, name := range under(p.Value, "previous_names").Items {
			old.previousNames = append(old.previousNames, name.Text)
		}
		if under(p.Value, "external", "type").Text == attributeRecord {
			old.record = cmp.Or(old.record, old.wireType)
		}

		old.file = c.fileOfOrigin(old.origin)
		definition := under(p.Value, "schema", "definition").Text
		isCopied := under(c.existing, "schemas").Get(definition) != nil && files[definition] == nil
		if old.file == "" && recording.IsFileName(definition) && !isCopied {
			old.file = filepath.Join(c.catalogueDir(), filepath.FromSlash(definition))
		}
		all = append(all, old)
	}
	return all
}

// membersOfPayload returns the JSON names of the fields of a payload in a catalogue.
func membersOfPayload(root, payload *source.Node) (names []string) {
	if payload.Kind == source.Scalar {
		payload = under(root, "types", payload.Text, "fields")
	}
	jsonCase := cmp.Or(under(root, "json", "case").Text, "snake_case")
	for _, f := range payload.Pairs {
		if f.Value.Get("rest") == nil {
			usual := catalogue.JSONName(f.Key.Text, jsonCase)
			names = append(names, cmp.Or(under(f.Value, "json_name").Text, usual))
		}
	}
	return names
}

// memberNames returns the JSON names of the members of a message's payload.
func (c *converter) memberNames(e *event) (names []string) {
	switch {
	case e.restored != nil:
		return e.restored.members
	case e.codec == codecProtobuf:
		for _, f := range e.definition.protoType.Members {
			names = append(names, f.Name)
		}
	case e.codec == codecAvro:
		for _, f := range c.lookup(e.record, e.at).fieldsOfAvro() {
			names = append(names, f.str("name"))
		}
	default:
		for _, m := range c.membersOf(e.shape).members {
			names = append(names, m.jsonName)
		}
	}
	return names
}

// fieldsOfAvro returns the fields of an Avro record. d may be nil.
func (d *definition) fieldsOfAvro() []*node {
	if d == nil {
		return nil
	}
	return d.at.get("fields").all()
}

// evidence is a reason to take an existing event for a message. A higher value is a better reason.
type evidence int

const (
	noEvidence evidence = iota
	byName              // or by a wire type alone
	byTopicAndType
	byRecord
	byOrigin
)

// match is a possible pair of a message and an existing event.
type match struct {
	fresh *event
	old   *existingEvent
	// merits orders the matches. It starts with the evidence, and the other values break ties.
	merits []int
}

// matcher holds the indexes that keep matching linear in the number of events.
type matcher struct {
	*converter
	byKey    map[string][]*existingEvent // by origin, record, wire type and each name
	messages map[string]int              // how many messages have an origin, record or wire type
	isRead   map[string]bool             // the files whose messages this import has found
}

// matchEvents sets the field old of each message that has an event already.
func (c *converter) matchEvents(roots []*node) {
	c.moves = c.findMoves()
	m := newMatcher(c, roots)
	var matches []match
	for _, e := range c.events {
		matches = append(matches, m.matchesOf(e)...)
	}
	slices.SortStableFunc(matches,
		func(a, b match) int { return slices.Compare(b.merits, a.merits) })

	isTaken := map[*existingEvent]bool{}
	for _, best := range matches {
		if best.fresh.old == nil && !isTaken[best.old] {
			best.fresh.old = best.old
			isTaken[best.old] = true
		}
	}
}

func newMatcher(c *converter, roots []*node) matcher {
	m := matcher{c, map[string][]*existingEvent{}, map[string]int{}, map[string]bool{}}
	for _, old := range c.existingEvents {
		keys := []string{old.origin, c.moves[old.origin], old.record, old.wireType, old.name}
		keys = append(keys, recordInFile(old.record, old.file))
		keys = append(keys, old.previousNames...)
		for _, key := range distinct(keys...) {
			m.byKey[key] = append(m.byKey[key], old)
		}
	}
	for _, root := range roots {
		m.isRead[root.doc.path] = true
	}
	for _, e := range c.events {
		m.isRead[e.at.doc.path] = true
		for _, key := range distinct(e.origin, e.record, e.wireType) {
			m.messages[key]++
		}
	}
	return m
}

// recordInFile returns a key that a record keeps if its package is renamed, or else "".
func recordInFile(record, file string) string {
	if record == "" || file == "" {
		return ""
	}
	return file + " " + withoutPackage(record)
}

// distinct returns the texts that are not empty, sorted and without duplicates.
func distinct(texts ...string) []string {
	texts = slices.DeleteFunc(slices.Clone(texts), func(t string) bool { return t == "" })
	slices.Sort(texts)
	return slices.Compact(texts)
}

// matchesOf returns the existing events that may be those of a message.
func (m matcher) matchesOf(e *event) (matches []match) {
	declared := m.declaredWireType(e)
	names := e.possibleNames()
	keys := []string{e.origin, e.record, declared, recordInFile(e.record, e.at.doc.path)}
	keys = append(keys, names...)
	if m.External {
		keys = append(keys, assumedWireType(e.name))
	}

	members := setOf(m.memberNames(e))
	for _, key := range distinct(keys...) {
		for _, old := range m.byKey[key] {
			common := 0
			for _, name := range old.members {
				common += oneIf(members[name])
			}
			reason := m.evidenceFor(e, old, declared, common)
			if reason == noEvidence || !m.spend(e.at, 1+common) {
				continue
			}

			// A message updates the latest version, unless the import has one for each version.
			_, version := splitVersion(old.name)
			if old.name == e.name && m.messages[cmp.Or(e.record, e.wireType)] > 1 {
				version = math.MaxInt
			}
			hasQualifiedName := slices.Contains(names[1:], old.name) && old.name != names[0]
			matches = append(matches, match{e, old, []int{
				int(reason), oneIf(old.file == e.at.doc.path), oneIf(old.topic == m.topicOf(e)),
				version, oneIf(hasQualifiedName), common, oneIf(old.name == e.name),
			}})
		}
	}
	return matches
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// evidenceFor judges an existing event that shares a key with a message. declared is the message's
// wire type, and common is the number of fields that both have.
func (m matcher) evidenceFor(e *event, old *existingEvent, declared string, common int) evidence {
	origin := cmp.Or(m.moves[old.origin], old.origin)
	topic := cmp.Or(e.topic, m.Topic)
	isOnOtherTopic := topic != "" && topic != old.topic
	looksDifferent := isOnOtherTopic && len(old.members) > 0 && 2*common <= len(old.members)
	hasOtherSchema := func() bool { return old.origin+old.record+old.file != "" && !m.isGone(old) }

	switch {
	case origin == e.origin:
		return byOrigin
	case m.messages[origin] > 0:
		return noEvidence
	case old.record != "" && old.record == e.record:
		// Two teams can give their records the same name if neither uses a package.
		isInOtherFile := old.file != "" && old.file != e.at.doc.path && hasOtherSchema()
		if scopeOf(e.record) == "" && (looksDifferent || isOnOtherTopic && isInOtherFile) {
			return noEvidence
		}
		return byRecord
	case m.messages[old.record] > 0:
		return noEvidence
	case old.record != "" && e.record != "":
		omitsPackage := scopeOf(old.record) == "" && strings.HasSuffix(e.record, "."+old.record)
		if m.isGone(old) || omitsPackage && old.file == "" && !isOnOtherTopic {
			return byName
		}
		return noEvidence
	case old.topic == m.topicOf(e) && declared != "" && declared == old.wireType,
		old.topic == e.topic && old.name == e.name:
		return byTopicAndType
	case hasOtherSchema(), looksDifferent && old.origin == "":
		return noEvidence
	}
	return byName
}

// isGone reports whether the file that an event came from is known to lack its message now. No
// message of this import has the event's origin.
func (m matcher) isGone(old *existingEvent) bool {
	if old.file == "" {
		return false
	}
	if m.isRead[old.file] {
		isInFile := func(d *definition) bool { return d.at.doc.path == old.file }
		return !slices.ContainsFunc(m.definitions[old.record], isInFile)
	}
	_, err := os.Stat(old.file)
	return errors.Is(err, fs.ErrNotExist)
}

func (c *converter) topicOf(e *event) string { return cmp.Or(e.topic, c.Topic, defaultTopic) }

// declaredWireType returns the wire type that a message's document gives, or "".
func (c *converter) declaredWireType(e *event) string {
	if e.restored != nil {
		return e.wireType
	}
	probe := *e
	c.muted = true // Settling the event reports the same again, under its final name.
	defer func() { c.muted = false }()
	c.settlePlaces(&probe)
	return cmp.Or(c.declaredType(&probe), e.wireType)
}

// possibleNames returns the names that a first import can have given to a message's event. The
// first is the name that the event gets without namesakes.
func (e *event) possibleNames() (names []string) {
	for _, label := range e.labels {
		name, version := e.nameFor(label)
		names = append(names, name+"@"+strconv.Itoa(version))
	}
	return append(names, e.name)
}

func splitVersion(event string) (name string, version int) {
	name, digits, _ := strings.Cut(event, "@")
	version, _ = strconv.Atoi(digits)
	return name, version
}
