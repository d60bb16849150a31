package organisation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
)

// first returns the declaration under a key, after storing d there if the key was free.
func first[K comparable](in map[K]declaration, key K, d declaration) declaration {
	if _, ok := in[key]; !ok {
		in[key] = d
	}
	return in[key]
}

// published compares an event with those that other services publish on the same topic.
func (k *checker) published(d declaration) {
	onTopic := first(k.byTopic, d.Topic, d)
	sameName := first(k.byName, scoped{d.Topic, d.TypeName()}, d)
	sameType := first(k.byWireType, scoped{d.Topic, d.TypeOnWire()}, d)
	first(k.byWireType, scoped{"", d.TypeOnWire()}, d)

	k.topicSetting("codec", codec, d, onTopic)
	k.topicSetting("envelope", envelope, d, onTopic)
	switch {
	case sameName.TypeOnWire() != d.TypeOnWire():
		k.disagree(diag.Error, d, sameName, "the wire type of %s: %s and %s", d.TypeName(),
			d.TypeOnWire(), sameName.TypeOnWire())
	case sameType.Name != d.Name:
		k.disagree(diag.Error, d, sameType, "the event with the wire type %s: %s and %s",
			d.TypeOnWire(), d.TypeName(), sameType.TypeName())
	case sameName.service != d.service:
		k.payloads(d, sameName)
	case sameType.service != d.service:
		k.payloads(d, sameType)
	}
}

// external compares an external event with those that the services publish. A type that no service
// publishes is only a warning, because an unlisted system may publish the type.
func (k *checker) external(d declaration) {
	onTopic := first(k.byTopic, d.Topic, d)
	k.topicSetting("codec", codec, d, onTopic)
	usesEnvelope := slices.Equal(d.Places.Type, []string{"attribute.type"}) ||
		slices.Equal(d.Places.Type, []string{"header." + d.Envelope.TypeHeader})
	sameType, isPublished := k.byWireType[scoped{d.Topic, d.WireType}]
	elsewhere, isElsewhere := k.byWireType[scoped{"", d.WireType}]
	switch {
	case isPublished:
		if usesEnvelope {
			k.topicSetting("envelope", envelope, d, sameType)
		}
		if d.Places.Payload == "" {
			k.payloads(d, sameType)
		}
	case !usesEnvelope:
	case isElsewhere:
		k.disagree(diag.Warning, d, elsewhere, "the topic of %s: %s and %s", d.WireType, d.Topic,
			elsewhere.Topic)
	case !onTopic.External && onTopic.service != d.service:
		missing := diag.New(diag.ServiceEventMissing, d.Pos,
			"%s expects the wire type %s on %s, where %s publishes only other types",
			d.service.Service, d.WireType, d.Topic, onTopic.service.Service).
			WithHelp("correct wire_type or import the event, unless another system publishes it")
		k.advise(missing, d.service, onTopic.service)
	}
}

func codec(d declaration) string {
	if d.Schema.IsPlain() {
		return d.Schema.Codec + " without framing"
	}
	return cmp.Or(d.Schema.Codec, "none")
}

// envelope does not distinguish binary from structured CloudEvents, because readers accept both.
func envelope(d declaration) string {
	if e := d.Envelope; e.Kind == "plain" {
		return strings.ToLower(fmt.Sprintf("plain (%s, %s)", e.IDHeader, e.TypeHeader))
	}
	return "CloudEvents"
}

// topicSetting compares a setting of the topic of two events.
func (k *checker) topicSetting(name string, value func(declaration) string, d, other declaration) {
	if value(d) == value(other) {
		return
	}
	// Reporting at the service's first event on the topic gives one diagnostic for all of them.
	for _, e := range d.service.Events {
		if e.Topic == d.Topic {
			d.Event = e
			break
		}
	}
	k.disagree(diag.Error, d, other, "the %s of %s: %s and %s", name, d.Topic, value(d),
		value(other))
}

// payloads compares two declarations of the same messages. A difference is an error only if neither
// service can read what the other publishes, since a reader may declare a looser payload.
func (k *checker) payloads(d, publisher declaration) {
	both := compat.OldReaders | compat.NewReaders
	relevant := both
	if d.External {
		relevant = compat.NewReaders
	}
	var broken compat.Breaks
	var changes []compat.Change
	for _, c := range compat.ComparePayloads(publisher.service.model, publisher.TypeName(),
		d.service.model, d.TypeName()) {
		if c.Breaks&relevant != 0 {
			broken |= c.Breaks & relevant
			changes = append(changes, compat.Change{Text: c.Subject + " (" + c.Rule + ")"})
		}
	}
	if broken == 0 {
		return
	}
	severity := diag.Warning
	if broken == both {
		severity = diag.Error
	}
	k.disagree(severity, d, publisher, "the payload of %s: %s", d.TypeOnWire(), summary(changes))
}

func (k *checker) disagree(
	severity diag.Severity, d, other declaration, format string, args ...any,
) {
	if d.service == other.service { // The compiler has checked each catalogue on its own.
		return
	}
	x := diag.New(diag.ServicesAgree, d.Pos, "%s and %s disagree about %s", d.service.Service,
		other.service.Service, fmt.Sprintf(format, args...)).
		WithHelp("make the declarations match, or use separate topics").
		WithRelated(other.Pos, "the declaration of %s", other.service.Service)
	x.Severity = severity
	k.report(x, d.service, other.service)
}
