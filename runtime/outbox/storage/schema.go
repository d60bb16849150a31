package storage

import "fmt"

// ErrMigrationMissing is wrapped by errors that name a migration to apply.
var ErrMigrationMissing = fmt.Errorf("%w: a migration is missing", ErrUnusable)

// Schema lists the schema versions that generated code requires.
type Schema struct {
	Migrations string // the directory of the migrations, for messages; "" if the catalogue has none
	Features   []FeatureVersion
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
// wraps ErrMigrationMissing.
func (s Schema) Check(found []SchemaVersion) error {
	for _, need := range s.Features {
		have := SchemaVersion{Feature: need.Feature}
		for _, v := range found {
			if v.Feature == need.Feature {
				have = v
			}
		}
		if err := s.compare(need, have); err != nil {
			return err
		}
	}
	return nil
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
		return "the generated schema.sql"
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
