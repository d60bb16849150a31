package sqlstore

import (
	"context"
	"database/sql"
	"testing"
)

// atLevel is an engine whose transactions all have one isolation level.
type atLevel struct {
	Engine
	name string
}

func (e atLevel) LevelOf(context.Context, any) (string, error) { return e.name, nil }

func TestACallJoinsOnlyATransactionThatIsStrictEnough(t *testing.T) {
	for name, strictest := range map[string]sql.IsolationLevel{
		"read uncommitted": sql.LevelReadCommitted, // which PostgreSQL treats as read committed
		"read committed":   sql.LevelReadCommitted, "READ-COMMITTED": sql.LevelReadCommitted,
		"repeatable read": sql.LevelRepeatableRead, "REPEATABLE-READ": sql.LevelRepeatableRead,
		"serializable": sql.LevelSerializable, "SERIALIZABLE": sql.LevelSerializable,
		"": sql.LevelSerializable, // the level is not known
	} {
		s := &Store{engine: atLevel{name: name}}
		for _, level := range []sql.IsolationLevel{
			sql.LevelDefault, sql.LevelReadCommitted, sql.LevelRepeatableRead,
			sql.LevelSerializable,
		} {
			err := s.checkJoinedLevel(t.Context(), nil, level)
			if (err == nil) != (level <= strictest) {
				t.Errorf("%v inside %q: got %v", level, name, err)
			}
		}
	}
}
