package gen

import (
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
)

// leadsUp reports whether a clean path leaves the catalogue's directory.
func leadsUp(name string) bool { return strings.HasPrefix(name+"/", "../") }

// checkPaths reports the output paths that leave the repository.
func (in Input) checkPaths(c *catalogue.Catalogue, text *catalogue.Text) (list diag.List) {
	check := func(name string, keys ...string) {
		if leadsUp(name) && (in.Reaches == nil || !in.Reaches(name)) {
			pos, _ := text.Find(keys)
			list.Add(diag.New(diag.DirPath, pos, "%q is not a valid output path", name).
				WithHelp("stay within the repository or module, and write the shortest path from " +
					"the catalogue"))
		}
	}
	check(c.Go.Dir, "go", "dir")
	check(c.Go.Ent, "go", "ent")
	check(c.Go.Payloads, "go", "payloads")
	check(c.Migrations.Dir, "migrations", "dir")
	for _, x := range c.Exports {
		check(x.Path, "export", x.Format)
	}
	return list
}
