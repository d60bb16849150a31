package gen

import (
	"path"

	"github.com/outboxgen/outboxgen/gen/internal/openapi"
	"github.com/outboxgen/outboxgen/gen/output"
)

// addOpenAPI adds openapi.json if the catalogue has routes. The lock lists the file without a hash,
// which would conflict when branches merge.
func (g *generator) addOpenAPI() error {
	document, err := openapi.Render(g.catalogue, output.Marker)
	if err == nil && document != nil {
		name := path.Join(g.catalogue.Go.Dir, "openapi.json")
		g.add(name, document, output.Marker)
		g.next.Files[name] = ""
	}
	return err
}
