package sqlstore

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// checkLevel returns an error unless every engine supports the level.
func checkLevel(level sql.IsolationLevel) error {
	switch level {
	case sql.LevelDefault, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable:
		return nil
	}
	return fmt.Errorf("outbox: the isolation level %v is not supported; use "+
		"sql.LevelReadCommitted, sql.LevelRepeatableRead or sql.LevelSerializable", level)
}

// checkJoinedLevel returns an error if tx is known to be less strict than a call wants.
func (s *Store) checkJoinedLevel(ctx context.Context, tx any, level sql.IsolationLevel) error {
	if level <= sql.LevelReadCommitted {
		return nil
	}
	name, err := s.engine.LevelOf(ctx, tx)
	if err != nil {
		return fmt.Errorf("outbox: read the isolation level: %w", err)
	}
	has, wants := catalogueLevel(name), catalogueLevel(level.String())
	if has == "" || has == wants || has == "serializable" {
		return nil
	}
	return fmt.Errorf("outbox: AtomicallyAt needs the isolation level %s, but the enclosing "+
		"transaction is %s; set \"isolation: %[1]s\" for the handler in the catalogue, or begin "+
		"the outermost call at that level", wants, has)
}

// catalogueLevel spells the name of a level as the catalogue does.
func catalogueLevel(name string) string {
	return strings.NewReplacer(" ", "_", "-", "_").Replace(strings.ToLower(name))
}
