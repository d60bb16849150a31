package layout

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/migrate"
	"github.com/outboxgen/outboxgen/gen/output"
)

// SQLC is one package of a service's own sqlc configuration.
type SQLC struct {
	migrate.SQLCPackage
	File   string
	Engine string
	Driver string   // sql_package, or "" if the entry generates no Go
	Schema []string // files, directories and patterns
}

type sqlcOptions struct {
	Driver      string   `yaml:"sql_package"`
	OmitsUnused bool     `yaml:"omit_unused_structs"`
	ExactNames  bool     `yaml:"emit_exact_table_names"`
	Uninflected []string `yaml:"inflection_exclude_table_names"`
}

type sqlcEntry struct {
	Engine   string
	Schema   yaml.Node
	Gen      struct{ Go *sqlcOptions }
	Codegen  []struct{ Options sqlcOptions }
	Version1 sqlcOptions `yaml:",inline"`
}

// ReadSQLC reads a sqlc configuration of version 1 or 2. It ignores one that outboxgen generated.
func ReadSQLC(file string) (packages []SQLC, err error) {
	data, err := output.ReadFile(file)
	if err != nil || output.HasMarker(data, output.Marker) {
		return nil, err
	}
	var config struct{ SQL, Packages []sqlcEntry }
	if err := yaml.Unmarshal(data, &config); err != nil {
		return nil, err
	}
	for _, e := range config.Packages {
		e.Engine, e.Gen.Go = cmp.Or(e.Engine, "postgresql"), &e.Version1
		config.SQL = append(config.SQL, e)
	}
	for _, e := range config.SQL {
		var o sqlcOptions
		if e.Gen.Go != nil {
			o = *e.Gen.Go
			o.Driver = cmp.Or(o.Driver, "database/sql")
		} else if len(e.Codegen) > 0 {
			o = e.Codegen[0].Options
		}
		p := SQLC{File: file, Engine: e.Engine, Driver: o.Driver}
		p.OmitsUnused, p.ExactNames, p.Uninflected = o.OmitsUnused, o.ExactNames, o.Uninflected
		var one string
		if e.Schema.Decode(&p.Schema) != nil && e.Schema.Decode(&one) == nil {
			p.Schema = []string{one}
		}
		for i, name := range p.Schema {
			p.Schema[i] = filepath.Join(filepath.Dir(file), name)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// FindSQLC returns the packages of the readable sqlc configurations in dirs.
func FindSQLC(dirs []string) (packages []SQLC) {
	for _, dir := range dirs {
		for _, name := range []string{"sqlc.yaml", "sqlc.yml", "sqlc.json"} {
			found, _ := ReadSQLC(filepath.Join(dir, name))
			packages = append(packages, found...)
		}
	}
	return packages
}

// Reads reports whether the package's schema would include a new migration in dir.
func (p SQLC) Reads(dir string) bool {
	return slices.ContainsFunc(p.Schema, func(pattern string) bool {
		whole, _ := filepath.Match(pattern, dir)
		file, _ := filepath.Match(pattern, filepath.Join(dir, "0_outboxgen.up.sql"))
		return whole || file
	})
}

// SQLCReading returns the packages that sqlc generates from the migrations in dir. To stay quick in
// a large repository, it looks only in the parents of dir and in their subdirectories.
func SQLCReading(dir string) (packages []migrate.SQLCPackage) {
	parents := Parents(dir)
	near := []string{parents[len(parents)-1]}
	for _, parent := range parents {
		entries, _ := os.ReadDir(parent) // it may not exist yet
		for _, e := range entries {
			if e.IsDir() {
				near = append(near, filepath.Join(parent, e.Name()))
			}
		}
	}
	for _, p := range FindSQLC(near) {
		if p.Reads(dir) {
			packages = append(packages, p.SQLCPackage)
		}
	}
	return packages
}
