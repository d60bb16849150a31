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

// idOf returns the id that an event has by itself, or a new one. The headers are those of the
// enqueue, which name the tenant unless the event's type does.
func idOf(e Event, headers map[string]string) (_ ID, isDerived bool, _ error) {
	derived, ok := e.(withID)
	if !ok {
		id, err := uuid.NewV7()
		return id, false, err
	}

	tenant, err := e.EventType().Scope.Qualifier(withConstantHeaders(e, headers))
	if tenant == "" {
		return derived.OutboxID(), true, err
	}
	return DerivedID("scope", tenant, derived.OutboxID().String()), true, nil
}

// headersOf returns the headers of an event as a JSON object. Common is the JSON of the options
// alone.
func headersOf(e Event, options map[string]string, common []byte) ([]byte, error) {
	if _, ok := e.(withHeaders); !ok {
		return common, nil
	}
	return encodeHeaders(withConstantHeaders(e, options))
}

// withConstantHeaders returns the headers of an enqueue, and any further ones of the event's type.
func withConstantHeaders(e Event, options map[string]string) map[string]string {
	constant, ok := e.(withHeaders)
	if !ok {
		return options
	}
	all := constant.OutboxHeaders()
	maps.Copy(all, options)
	return all
}
