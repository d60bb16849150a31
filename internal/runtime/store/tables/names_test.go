package tables_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// These are the keys in code that release 0.8 generated. Its replicas take the same locks.
func TestLockKeysNeverChange(t *testing.T) {
	plain, named := tables.Names{}, tables.Names{Schema: "messaging", Outbox: "app_"}
	for _, c := range []struct {
		names      tables.Names
		lock, want string
	}{
		{plain, "inbox", "1400582460939333212"},
		{plain, "inbox_forget", "1692120368402489961"},
		{plain, "outbox_delayed", "7081850437016264715"},
		{plain, "idempotency", "8402690552093702828"},
		{named, "inbox", "686002462603547239"},
		{named, "inbox_forget", "1509405571181889340"},
		{named, "outbox_delayed", "7072313486785103638"},
		{named, "idempotency", "8574768791743566771"},
	} {
		if got := c.names.LockKey(c.lock); got != c.want {
			t.Errorf("%s in %s: got %s, want %s", c.lock, c.names.Channel(), got, c.want)
		}
	}
}

func TestChannelNeverChanges(t *testing.T) {
	for want, names := range map[string]tables.Names{
		"outbox": {}, "app_outbox": {Outbox: "app_"}, "s.outbox": {Schema: "s", Inbox: "in_"},
	} {
		if got := names.Channel(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyIdentifiersEnterStatements(t *testing.T) {
	for _, name := range []string{`a"b`, "a'b", "a`b", "a b", "a;", "A", "1a", "a\n", "é"} {
		for _, names := range []tables.Names{
			{Schema: name}, {Outbox: name}, {Inbox: name}, {Jobs: name}, {Idempotency: name},
			{Publication: name},
		} {
			if _, err := names.Renamer(); err == nil {
				t.Errorf("%+v is accepted", names)
			}
		}
	}
}
