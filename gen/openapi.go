package gen

import (
	"path"

	"github.com/outboxgen/outboxgen/gen/internal/openapi"
	"github.com/outboxgen/outboxgen/gen/output"
)

// addOpenAPI adds openapi.json if the catalogue has routes. As with the contract, the lock has no
// hash of it, so that branches merge.
func (g *generator) addOpenAPI() error {
	document, err := openapi.Render(g.catalogue, output.Marker)
	if err == nil && document != nil {
		name := path.Join(g.catalogue.Go.Dir, "openapi.json")
		g.add(name, document, output.Marker)
		g.next.Files[name] = ""
	}
	return err
}
