package incoming

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Identify takes the results of cloudevents.Binding.DecodeRecord, after Decode, and converts a
// message that has one of the consumer's formats. The error wraps cloudevents.ErrForeign if another
// system's message has none, and external.ErrUnreadable if a declared part is missing. Calling it
// again changes nothing.
func (r *Reader) Identify(m *outbox.Message, err error) (*outbox.Message, error) {
	if m == nil || r.awaitsDecoder(m) {
		return m, err
	}
	// An external event's producer may use outboxgen too, with a name of its own for the event.
	_, named := m.Attributes[external.TypeAttribute]
	matches := named && err == nil || errors.Is(err, cloudevents.ErrForeign)
	earlier := OriginalOf(m)
	if earlier == nil && !matches || earlier != nil && earlier.Identified {
		return m, err
	}
	o, event := *cmp.Or(earlier, &received.Original{Message: *m}), m
	if matches {
		if slices.Contains(r.FormerTopics, m.Topic) { // the original shares the attributes
			external.Set(m.Attributes, external.TopicIs, external.Queue)
		}
		event, err = r.match(m, err, &o)
	}
	switch {
	case event == m && err == nil && !o.Decoded:
		return m, nil // an outbox event, as it was sent
	case o.Failure != nil && !errors.Is(err, cloudevents.ErrForeign):
		err = unreadable(o.Failure)
	}
	result := *event
	o.Identified, o.Complete, o.Sum = true, err == nil, received.Checksum(event)
	result.Received = &o
	return &result, err
}

// match converts m if a format claims it.
func (r *Reader) match(
	m *outbox.Message, err error, o *received.Original,
) (*outbox.Message, error) {
	p, foreign := placesOf(m, o), err != nil
	all, known := r.formatsFor(m)
	switch f, doubt := r.choose(p, all, known, foreign); {
	case f != nil && (foreign || f.External):
		return r.convert(p, f, o)
	case !foreign && doubt != nil:
		return untyped(m), unreadable(doubt)
	case !foreign:
		return m, nil
	}
	if event := asStructured(m, all); event != nil {
		event, err := r.match(event, err, o)
		if r.Adopt == nil || !errors.Is(err, cloudevents.ErrForeign) {
			return event, err
		}
	}
	if r.Adopt == nil {
		m = withLikelyKey(p, all)
	}
	return m, err
}

var errNoTopic = errors.New("it names none of the consumer's topics, " +
	"and its type does not identify one event")

// choose returns the format of a message, or nil. The error reports that choosing would be a guess.
func (r *Reader) choose(p places, all []Format, known, foreign bool) (*Format, error) {
	var best *Format
	var typeless []*Format
	rank, tied, hasType := 0, false, false
	for i := range all {
		f := &all[i]
		if !f.isTyped() {
			if (len(f.Type) > 0) == isTombstone(p.Message) {
				typeless = append(typeless, f)
			}
			continue
		}
		types, _ := p.types(f.Type)
		hasType = hasType || len(types) > 0
		switch n := slices.IndexFunc(types, f.hasType); {
		case n < 0:
		case best == nil || n < rank: // a list starts with the most specific type
			best, rank, tied = f, n, false
		case n == rank && !known && f.Topic != best.Topic && f.name() != best.name():
			tied = true
		}
	}
	switch {
	case tied:
		return nil, errNoTopic
	case best != nil, len(typeless) == 0, !known && !foreign:
		return best, nil
	case known, (r.oneTopic || namesNoTopic(p.Message)) && len(typeless) == 1 && !hasType:
		return typeless[0], nil
	}
	return nil, errNoTopic
}

// isTyped reports whether the event's messages carry a type.
func (f *Format) isTyped() bool { return len(f.Type) > 0 && f.Type[0] != external.Tombstone }

// hasType accepts a type in quotes too, as Spring's JSON header mapper writes it.
func (f *Format) hasType(found string) bool {
	return found == f.WireType || unquote(found) == f.WireType
}

func (f *Format) name() string {
	name, _, _ := strings.Cut(f.Event, "@")
	return name
}

func isTombstone(m *outbox.Message) bool { return m.Attributes[external.Tombstone] != "" }

func namesNoTopic(m *outbox.Message) bool {
	return m.Topic == "" || m.Attributes[external.TopicIs] == external.Queue
}

func isStructured(m *outbox.Message) bool {
	return strings.HasPrefix(strings.ToLower(m.ContentType), cloudevents.MediaTypeJSON)
}

// asStructured returns the CloudEvent in the body of a message that does not declare one, if a
// format expects CloudEvents, and otherwise nil. The content type is optional (Kafka 3.3.1).
func asStructured(m *outbox.Message, all []Format) *outbox.Message {
	expects := func(f Format) bool { return slices.Contains(f.Type, "attribute.type") }
	if m.Attributes["type"] != "" || !slices.ContainsFunc(all, expects) {
		return nil
	}
	byBody := cloudevents.Binding{Prefix: "ce-"}
	event := byBody.DecodeForeign(m.Topic, maps.All(m.Headers), bare(m.Payload), m.ID.String())
	if event.Attributes["type"] == "" {
		return nil
	}
	event.Key, event.FormerID = m.Key, m.FormerID
	event.Attributes[external.BrokerID] = m.ID.String()
	for name, value := range m.Attributes { // the transport's own BrokerID, if any, prevails
		if strings.HasPrefix(name, external.Broker) {
			event.Attributes[name] = value
		}
	}
	return event
}

// withLikelyKey looks for an undeclared message's key where its topic's events have theirs, so that
// they do not overtake it while it waits for another release.
func withLikelyKey(p places, all []Format) *outbox.Message {
	for _, f := range all {
		if key, err := p.texts("key", f.Key); err == nil && key != nil {
			m := *p.Message
			m.Key = strings.Join(key, ".")
			return &m
		}
	}
	return p.Message
}

// Unmatched takes a message for which Identify returned cloudevents.ErrForeign. It returns it under
// an undeclared type, which an inbox ignores unless another release handles it, or else with the
// reason to park it. It returns nil if the topic has no formats.
func (r *Reader) Unmatched(m *outbox.Message) (*outbox.Message, error) {
	all, known := r.formatsFor(m)
	p := placesOf(m, OriginalOf(m))
	wireType, reason := undeclaredType(p, all)
	switch _, doubt := r.choose(p, all, known, true); {
	case len(all) == 0 && m.Attributes[external.TopicIs] == external.Verified:
		wireType = "(topic " + m.Topic + ")" // a receiver offers it to every consumer
	case len(all) == 0:
		return nil, nil
	case doubt != nil:
		return untyped(m), unreadable(doubt)
	case wireType == "" && isTombstone(m):
		wireType = external.TombstoneType
	case wireType == "":
		return untyped(m), unreadable(cmp.Or(reason, errors.New("it is not a tombstone")))
	}
	ignored := *m
	ignored.Type, ignored.Version, ignored.Source = external.Undeclared(wireType), 1, ""
	return &ignored, nil
}

// Unwanted takes a message that Adopt ignores, and returns it under an undeclared type. That is its
// own type if the topic's formats find one, because another release may handle it.
func (r *Reader) Unwanted(m *outbox.Message) *outbox.Message {
	if ignored, err := r.Unmatched(m); ignored != nil && err == nil {
		return ignored
	}
	ignored := *m
	ignored.Type, ignored.Version, ignored.Source = external.Undeclared(external.Unwanted), 1, ""
	return &ignored
}

// Unrecognised takes a message for which Unmatched returned nil. It returns the message in the form
// in which it is parked, and the reason.
func (r *Reader) Unrecognised(m *outbox.Message) (*outbox.Message, error) {
	if r.Adopt != nil {
		return untyped(m), unreadable(errors.New("it is not an outbox event, and Adopt has " +
			"declined it; return subscribe.Ignore(m) for unwanted messages"))
	}
	return untyped(m), unreadable(
		errors.New("it is not an outbox event, and its topic has no external events"))
}

// untyped returns m in the form in which it is parked without an event.
func untyped(m *outbox.Message) *outbox.Message {
	parked := *m
	parked.Type, parked.Version, parked.ID = external.Untyped, 1, brokerID(m)
	return &parked
}

// undeclaredType returns the type of a message that matches no format, or why it has none. A type
// does not count if it may be a damaged form of a handled one.
func undeclaredType(p places, all []Format) (wireType string, reason error) {
	for _, f := range all {
		if !f.isTyped() {
			continue
		}
		types, err := p.types(f.Type)
		for _, found := range types {
			switch found = unquote(found); {
			case err != nil && !errors.Is(err, errMissing) &&
				strings.HasPrefix(f.WireType, found+"."):
				return "", err
			case strings.EqualFold(strings.Trim(found, " \t\r\n\"'"), f.WireType):
				return "", errors.New("its type differs from " + f.WireType +
					" only in case, quotes or spaces")
			case found == p.Attributes["record"] &&
				slices.Contains(strings.Fields(p.Attributes[external.FormerRecords]), f.WireType):
				return "", errors.New("its record may be " + f.WireType +
					" under another name; declare an event for the record")
			}
			wireType = cmp.Or(wireType, found)
		}
		reason = cmp.Or(reason, err)
	}
	return wireType, reason
}
