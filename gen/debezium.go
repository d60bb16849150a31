package gen

import (
	"path"

	"github.com/outboxgen/outboxgen/gen/internal/debezium"
	"github.com/outboxgen/outboxgen/gen/output"
)

// addConnector adds debezium.json if Debezium publishes the outbox. The lock lists the file without
// a hash, which would conflict when branches merge.
func (g *generator) addConnector() error {
	if !g.catalogue.Relay.Debezium {
		return nil
	}
	config, err := debezium.Render(g.catalogue, output.Marker)
	if err == nil {
		name := path.Join(g.catalogue.Go.Dir, "debezium.json")
		g.add(name, config, output.Marker)
		g.next.Files[name] = ""
	}
	return err
}
