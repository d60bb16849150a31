package eventstore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ErrMigrationMissing is wrapped by errors that name a migration to apply.
var ErrMigrationMissing = fmt.Errorf("%w: a migration is missing", ErrUnusable)

// Schema lists the schema versions that generated code requires.
type Schema struct {
	Migrations string // the directory of the migrations, for messages; "" if the catalogue has none
	Features   []FeatureVersion
	Service    string // for messages
	Rows       string // a statement that inserts any further rows of the migrations, for messages
}

// FeatureVersion names a feature and the schema version that its code was generated for.
type FeatureVersion struct {
	Feature string
	Version int
}

// SchemaVersion is the version of a feature's tables in a database.
type SchemaVersion struct {
	Feature string
	Version int // of the newest migration
	// MinCompatible is the oldest version of code that the tables support.
	MinCompatible int
}

// Check returns nil if the versions in found support this schema. The database may be newer than
// the code. The error names both versions and wraps ErrUnusable; if the database is older, it also
// wraps ErrMigrationMissing. found is nil if the table of versions does not exist.
func (s Schema) Check(found []SchemaVersion) error {
	for _, need := range s.Features {
		have := SchemaVersion{Feature: need.Feature}
		for _, v := range found {
			if v.Feature == need.Feature {
				have = v
			}
		}
		if err := s.compare(need, have); err != nil {
			if found != nil && !slices.ContainsFunc(found, isOutbox) {
				return ManualAdvice{Err: s.missingRows(found)}
			}
			return err
		}
	}
	return nil
}

func isOutbox(v SchemaVersion) bool { return v.Feature == "outbox" }

// missingRows explains tables that were created without the rows that their migrations insert.
func (s Schema) missingRows(found []SchemaVersion) error {
	var values []string
	for _, f := range s.Features {
		has := func(v SchemaVersion) bool { return v.Feature == f.Feature }
		if !slices.ContainsFunc(found, has) {
			values = append(values, fmt.Sprintf("('%s', %d, 1)", f.Feature, f.Version))
		}
	}
	more := ""
	if s.Rows != "" {
		more = "; " + s.Rows
	}
	return fmt.Errorf("%w, or the tables were copied without their rows: if every migration is "+
		"applied, run this with your tables' prefix or schema: "+
		"INSERT INTO outbox_schema (feature, version, min_compatible) VALUES %s; "+
		"INSERT INTO outbox_meta (service) VALUES ('%s')%s", ErrMigrationMissing,
		strings.Join(values, ", "), strings.ReplaceAll(cmp.Or(s.Service, "SERVICE"), "'", "''"),
		more)
}

func (s Schema) compare(need FeatureVersion, have SchemaVersion) error {
	switch {
	case have.Version == 0:
		return fmt.Errorf("%w: the tables of %q do not exist, and this code needs version %d: "+
			"apply %s", ErrMigrationMissing, need.Feature, need.Version, s.migrations(need, 1))
	case have.Version < need.Version:
		return fmt.Errorf("%w: the tables of %q have version %d, and this code needs version %d: "+
			"apply %s", ErrMigrationMissing, need.Feature, have.Version, need.Version,
			s.migrations(need, have.Version+1))
	case need.Version < have.MinCompatible:
		return fmt.Errorf("%w: the tables of %q have version %d and require code of version %d "+
			"or newer, but this code has version %d: deploy a release generated for version %d",
			ErrUnusable, need.Feature, have.Version, have.MinCompatible, need.Version, have.Version)
	}
	return nil
}

// migrations names the files to apply. Their numbers are the team's own.
func (s Schema) migrations(need FeatureVersion, first int) string {
	if s.Migrations == "" {
		return "the migrations with Store.Migrate, or the generated schema.sql"
	}
	name := func(version int) string {
		return fmt.Sprintf("…_outboxgen_%s_%d.sql", need.Feature, version)
	}
	if first == 1 {
		return fmt.Sprintf("the migrations of %s, from %s or …_outboxgen_install.sql onwards",
			s.Migrations, name(first))
	}
	if first == need.Version {
		return fmt.Sprintf("the migration %s of %s", name(first), s.Migrations)
	}
	return fmt.Sprintf("the migrations of %s, from %s to %s",
		s.Migrations, name(first), name(need.Version))
}
