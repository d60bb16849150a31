package gen

import (
	"errors"
	"fmt"
	"path"

	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/output"
)

// addORMs adds the functions that convert between an ORM's transactions and *sql.Tx. They are
// generated so that the runtime requires no ORM, and because ent's transaction is private.
func (g *generator) addORMs() (err error) {
	settings := g.catalogue.Go
	if settings.GORM {
		err = g.addORM("gorm", settings.Dir, settings.Package)
	}
	if settings.SQLX {
		err = errors.Join(err, g.addORM("sqlx", settings.Dir, settings.Package))
	}
	if settings.Ent != "" { // ent names its package after the directory
		err = errors.Join(err, g.addORM("ent", settings.Ent, path.Base(settings.Ent)))
	}
	return err
}

func (g *generator) addORM(orm, dir, pkg string) error {
	body, err := embedded.Templates.ReadFile("orm/" + orm + ".go.tmpl")
	if err != nil {
		return err
	}
	g.add(path.Join(dir, "outbox_"+orm+".gen.go"),
		fmt.Appendf(nil, "// %s\n\npackage %s\n\n%s", output.Marker, pkg, body), output.Marker)
	return nil
}
