package openapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// ordered is a JSON object whose members are written in the catalogue's order, so that changes
// which merge cleanly in the catalogue also do in openapi.json. Members that order does not list
// come last, sorted by name.
type ordered struct {
	order   []string
	members map[string]object
}

func (o ordered) MarshalJSON() ([]byte, error) {
	text, written := []byte("{"), map[string]bool{}
	for _, name := range slices.Concat(o.order, slices.Sorted(maps.Keys(o.members))) {
		if _, ok := o.members[name]; !ok || written[name] {
			continue
		}
		value, err := json.Marshal(o.members[name])
		if err != nil {
			return nil, err
		}
		if len(written) > 0 {
			text = append(text, ',')
		}
		text, written[name] = fmt.Appendf(text, "%q:%s", name, value), true // Names are ASCII.
	}
	return append(text, '}'), nil
}

// orderOf returns the paths and schema names in the catalogue's order.
func orderOf(c *catalogue.Catalogue) []string {
	types := map[string][]string{}
	for _, t := range c.Types {
		types[t.Owner] = append(types[t.Owner], t.GoName)
	}
	order := types[""]
	for _, e := range c.Endpoints {
		order = append(append(order, types[e.Name]...), e.GoName+"Response", e.Path)
	}
	return order
}
