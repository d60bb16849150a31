package outbox

import (
	"maps"
	"strconv"
	"strings"

	"github.com/google/uuid"
)

// Events of some types have more to say than Event asks for. Generated code implements these
// interfaces if the catalogue says so.
type (
	withID      interface{ OutboxID() ID }
	withHeaders interface{ OutboxHeaders() map[string]string }
)

// DerivedID returns a deterministic version 5 UUID, computed from the service, the unversioned
// event name and the given field values. Generated code calls it.
func DerivedID(service, event string, fields ...string) ID {
	var b strings.Builder
	for _, s := range append([]string{service, event}, fields...) {
		b.WriteString(strconv.Itoa(len(s)) + ":" + s)
	}
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte(b.String()))
}

// idOf returns the id that an event has by itself, or a new one.
func idOf(e Event) (_ ID, isDerived bool, _ error) {
	if derived, ok := e.(withID); ok {
		return derived.OutboxID(), true, nil
	}
	id, err := uuid.NewV7()
	return id, false, err
}

// headersOf returns the headers of an event as a JSON object: those of its type, and those of
// options, which come before them. Common is the JSON of the options alone.
func headersOf(e Event, options map[string]string, common []byte) ([]byte, error) {
	constant, ok := e.(withHeaders)
	if !ok {
		return common, nil
	}
	all := constant.OutboxHeaders()
	maps.Copy(all, options)
	return encodeHeaders(all)
}
