package service

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// databaseTimeout limits one check of the schema.
const databaseTimeout = 10 * time.Second

func (s *Service) waitForMigrations(ctx context.Context) error {
	if s.config.CheckMigrations == nil {
		return nil
	}
	defer s.config.Health.Starting("waiting for migrations")()
	temporary := func(err error) bool { return !errors.Is(err, eventstore.ErrImitation) }
	return s.waitFor(ctx, "migrations", temporary, within(databaseTimeout, s.checkMigrations))
}

func (s *Service) checkMigrations(ctx context.Context) error {
	if pending := s.config.CheckMigrations(ctx); pending != nil {
		return cmp.Or(eventstore.CheckServer(ctx, parts.Of(s.config.Store)), pending)
	}
	return nil
}

var gooseFile = regexp.MustCompile(`^(\d+)_.*\.(sql|go)$`)

// GooseCheck returns a function for Config.CheckMigrations. It requires goose to have applied every
// migration in the root of files, and accepts further ones from a newer release. table is goose's
// version table as written in SQL, usually goose_db_version.
//
// The function needs only the right to read that table. Goose's own HasPending would create it.
func GooseCheck(db *sql.DB, table string, files fs.FS) func(context.Context) error {
	return func(ctx context.Context) error {
		entries, err := fs.ReadDir(files, ".")
		if err != nil {
			return err
		}
		applied, err := gooseVersions(ctx, db, table)
		switch state := handlertx.SQLState(err); {
		case state == "42P05", state == "26000": // a prepared statement is in another session
			return fmt.Errorf("cannot read %s: %w; behind a pooler, "+
				"add default_query_exec_mode=exec to the database's URL", table, err)
		case handlertx.IsDenied(err), isMissingTable(err):
			return eventstore.MigrateAdvice{Err: fmt.Errorf("cannot read %s: %w", table, err),
				Rest: ", and let this user read the table"}
		case err != nil:
			return fmt.Errorf("cannot read %s: %w", table, err)
		}
		found := false
		for _, e := range entries {
			match := gooseFile.FindStringSubmatch(e.Name())
			if match == nil || strings.HasSuffix(e.Name(), "_test.go") {
				continue
			}
			if version, err := strconv.ParseInt(match[1], 10, 64); err == nil && !applied[version] {
				missing := fmt.Errorf("%w: %s", outbox.ErrMigrationMissing, e.Name())
				return eventstore.MigrateAdvice{Err: missing}
			}
			found = true
		}
		if !found {
			return errors.New("GooseCheck has no migrations; select their directory with fs.Sub")
		}
		return nil
	}
}

var missingTable = regexp.MustCompile(`Error 1146[ :]|no such table`) // on MySQL and SQLite

func isMissingTable(err error) bool {
	const undefinedTable = "42P01"
	return err != nil &&
		(handlertx.SQLState(err) == undefinedTable || missingTable.MatchString(err.Error()))
}

// gooseVersions returns the latest state of each version. Old releases of goose recorded a rollback
// as a further row.
func gooseVersions(ctx context.Context, db *sql.DB, table string) (map[int64]bool, error) {
	rows, err := db.QueryContext(ctx, "SELECT version_id, is_applied FROM "+table+" ORDER BY id")
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	versions := map[int64]bool{}
	for rows.Next() {
		var version int64
		var applied bool
		if err := rows.Scan(&version, &applied); err != nil {
			return nil, err
		}
		versions[version] = applied
	}
	return versions, rows.Err()
}
