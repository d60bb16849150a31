package eventstore

import (
	"net/url"
	"strings"
)

// Wire is the stored form of outbox.Wire, which describes the fields.
type Wire struct{ Type, Envelope, IDHeader, TypeHeader string }

// RegisteredSchema is the stored form of outbox.Schema, which describes the fields.
type RegisteredSchema struct {
	Codec, Subject, Record string
	Recorded               bool
	Framing                string
}

const (
	policySchema = "schema="
	// policyNeedsSchema is to policySchema as policyNeedsWire is to policyWire.
	policyNeedsSchema = policyNeedsWire + "-for-codecs"

	policyFraming = "framing="
	// policyNeedsFraming stops the relays that know codecs, but would add a registry's framing.
	policyNeedsFraming = policyNeedsWire + "-for-framing"
)

func (s RegisteredSchema) words() []string {
	word := policySchema + s.Codec + "," + s.Record + "," + url.QueryEscape(s.Subject)
	if s.Recorded {
		word += ",recorded"
	}
	if s.Framing != "" {
		return []string{word, policyFraming + s.Framing, policyNeedsFraming}
	}
	return []string{word, policyNeedsSchema}
}

// parse reads the text after policySchema.
func (s *RegisteredSchema) parse(text string) (err error) {
	for _, field := range []*string{&s.Codec, &s.Record, &s.Subject} {
		*field, text, _ = strings.Cut(text, ",")
	}
	s.Recorded = strings.HasPrefix(text, "recorded")
	s.Subject, err = url.QueryUnescape(s.Subject)
	return err
}

const (
	policyWire = "wire="
	// policyNeedsWire is invalid for relays that would ignore policyWire. They make the event a
	// dead letter instead of publishing it in a form that its consumers would drop.
	policyNeedsWire = policyDelay + "upgrade-the-relay"
)

// word returns the stored form. Header names contain no commas.
func (w Wire) word() string {
	return policyWire + w.Envelope + "," + w.IDHeader + "," + w.TypeHeader + "," +
		url.QueryEscape(w.Type)
}

func parseWire(text string) (w Wire, err error) {
	for _, field := range []*string{&w.Envelope, &w.IDHeader, &w.TypeHeader, &w.Type} {
		*field, text, _ = strings.Cut(text, ",")
	}
	w.Type, err = url.QueryUnescape(w.Type)
	return w, err
}
