package organisation

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Importers returns the consumers of an event in the catalogues below top, apart from the known
// ones. nameOf gives the name that messages show for a file.
func Importers(
	top, service, event string, known []compat.Consumer, nameOf func(file string) string,
) []compat.Obstacle {
	var found []compat.Obstacle
	_ = filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil: // Skip it: the team's own catalogues are readable.
			return nil
		case d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules"):
			return filepath.SkipDir
		case d.Name() != lock.Name:
			return nil
		}
		l, err := layout.LockIn(filepath.Dir(path))
		if err != nil || l == nil {
			return nil
		}
		for name, i := range l.Model.Imports {
			for consumer, c := range l.Model.Consumers {
				id := compat.Consumer{Service: l.Model.Service, Name: consumer}
				if slices.Contains(known, id) {
					continue
				}
				if i.Service == service && slices.Contains(slices.Concat(c.Handles, c.Lifts),
					name+":"+event) {
					found = append(found, compat.Obstacle{
						Text: fmt.Sprintf("%s of %s handles it", consumer,
							nameOf(filepath.Join(filepath.Dir(path), l.Catalogue))),
						Help: "talk to its team",
					})
				}
			}
		}
		return nil
	})
	slices.SortFunc(found,
		func(a, b compat.Obstacle) int { return strings.Compare(a.Text, b.Text) })
	return found
}
