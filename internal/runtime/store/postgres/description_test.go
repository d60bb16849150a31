package postgres

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func TestEachVersionAndEncodingIsAcceptedOrRefused(t *testing.T) {
	for _, test := range []struct {
		version               int32
		server, client        string
		isRefused, isHopeless bool
	}{
		{130020, "UTF8", "UTF8", true, true},
		{140000, "UTF8", "UTF8", false, false},
		{180001, "UTF8", "UTF8", false, false},
		{180001, "SQL_ASCII", "UTF8", true, true},
		{180001, "LATIN1", "UTF8", true, true},
		{180001, "UTF8", "SQL_ASCII", true, false},
		{180001, "UTF8", "LATIN1", true, false},
	} {
		err := Description{
			Service: "shop", InOrder: true, Forgets: true,
			Version: test.version, ServerEncoding: test.server, ClientEncoding: test.client,
		}.Check("shop")
		isHopeless := errors.Is(err, eventstore.ErrUnusable)
		if (err != nil) != test.isRefused || isHopeless != test.isHopeless {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestACallJoinsOnlyATransactionThatIsStrictEnough(t *testing.T) {
	for name, strictest := range map[string]sql.IsolationLevel{
		"read uncommitted": sql.LevelReadCommitted, // which PostgreSQL treats as read committed
		"read committed":   sql.LevelReadCommitted, "READ-COMMITTED": sql.LevelReadCommitted,
		"repeatable read": sql.LevelRepeatableRead, "REPEATABLE-READ": sql.LevelRepeatableRead,
		"serializable": sql.LevelSerializable, "SERIALIZABLE": sql.LevelSerializable,
		"": sql.LevelSerializable, // the level is not known
	} {
		levelOf := func(context.Context, any) (string, error) { return name, nil }
		for _, level := range []sql.IsolationLevel{
			sql.LevelDefault, sql.LevelReadCommitted, sql.LevelRepeatableRead,
			sql.LevelSerializable,
		} {
			err := checkJoinedLevel(t.Context(), nil, level, levelOf)
			if (err == nil) != (level <= strictest) {
				t.Errorf("%v inside %q: got %v", level, name, err)
			}
		}
	}
}
