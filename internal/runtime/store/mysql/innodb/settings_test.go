package innodb

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// with returns the settings of a suitable MySQL server, with one variable changed.
func with(name, value string) settings {
	s := settings{
		"version": "8.4.0", "wait_timeout": "28800", "transaction_isolation": "READ-COMMITTED",
		"character_set_client": "utf8mb4", "character_set_connection": "utf8mb4",
	}
	s[name] = value
	return s
}

// Most of these values need a server of another kind, which the integration tests do not have.
func TestEachValueOfASettingIsAcceptedOrRefused(t *testing.T) {
	const isolated = "READ-COMMITTED REPEATABLE-READ SERIALIZABLE"
	for _, test := range []struct {
		name, accepted, refused string
		reason                  error
	}{
		{"version", "8.0.19 8.0.40-log 8.4.0 9.1.0 10.11.0-MariaDB 11.4.5-MariaDB-log",
			"5.7.44 8.0.18 10.6.21-MariaDB 10.10.7-MariaDB unknown", eventstore.ErrUnusable},
		{"version", "", "8.0.40-TiDB-v8.5.0 8.0.40-Vitess", eventstore.ErrImitation},
		{"wsrep_on", "OFF", "ON", eventstore.ErrUnusable},
		{"group_replication_single_primary_mode", "ON", "OFF", eventstore.ErrUnusable},
		{"auto_increment_increment", "1", "2 10", eventstore.ErrUnusable},
		{"transaction_isolation", isolated, "READ-UNCOMMITTED", eventstore.ErrUnusable},
		{"tx_isolation", isolated, "READ-UNCOMMITTED", eventstore.ErrUnusable},
		{"autocommit", "ON", "OFF", eventstore.ErrUnusable},
		{"completion_type", "NO_CHAIN", "CHAIN RELEASE", eventstore.ErrUnusable},
		{"sql_mode", "STRICT_TRANS_TABLES ANSI_QUOTES,NO_BACKSLASH_ESCAPES",
			"ORACLE ANSI_QUOTES,ORACLE,NO_KEY_OPTIONS ANSI_QUOTES,EMPTY_STRING_IS_NULL",
			eventstore.ErrUnusable},
		{"sql_safe_updates", "OFF", "ON", eventstore.ErrUnusable},
		{"sql_select_limit", "18446744073709551615", "1000", eventstore.ErrUnusable},
		{"unique_checks", "ON", "OFF", eventstore.ErrUnusable},
		{"binlog_format", "ROW MIXED", "STATEMENT", eventstore.ErrUnusable},
		{"character_set_connection", "utf8mb4", "utf8mb3 latin1", eventstore.ErrUnusable},
		{"read_only", "OFF", "ON NO_LOCK NO_LOCK_NO_ADMIN", handlertx.ErrReadOnly},
		{"innodb_read_only", "OFF", "ON", handlertx.ErrReadOnly},
		{"transaction_read_only", "OFF", "ON", handlertx.ErrReadOnly},
		{"tx_read_only", "OFF", "ON", handlertx.ErrReadOnly},
	} {
		for value := range strings.FieldsSeq(test.accepted) {
			if err := with(test.name, value).check(); err != nil {
				t.Errorf("%s = %s: %v", test.name, value, err)
			}
		}
		for value := range strings.FieldsSeq(test.refused) {
			err := with(test.name, value).check()
			if !errors.Is(err, test.reason) || !strings.Contains(err.Error(), test.name) {
				t.Errorf("%s = %s: got %v, want %q with the name",
					test.name, value, err, test.reason)
			}
		}
	}
}

func TestEachValueOfASettingIsDurableOrLossy(t *testing.T) {
	for _, test := range []struct {
		name, durable, lossy string
		others               settings
	}{
		{"innodb_flush_log_at_trx_commit", "1 3", "0 2", nil},
		{"sync_binlog", "1", "0 100", nil},
		{"sync_binlog", "0 1", "", settings{"innodb_flush_log_at_trx_commit": "3"}},
		{"sync_binlog", "0 1", "", settings{"binlog_storage_engine": "InnoDB"}},
		{"sync_binlog", "1", "0", settings{"binlog_storage_engine": ""}},
		{"innodb_flush_log_at_trx_commit", "1", "2", settings{"binlog_storage_engine": "innodb"}},
		{"rpl_semi_sync_master_wait_point", "AFTER_SYNC AFTER_COMMIT", "",
			settings{"rpl_semi_sync_master_enabled": "OFF"}},
		{"rpl_semi_sync_master_wait_point", "AFTER_SYNC", "AFTER_COMMIT",
			settings{"rpl_semi_sync_master_enabled": "ON"}},
		{"rpl_semi_sync_source_wait_point", "AFTER_SYNC", "AFTER_COMMIT",
			settings{"rpl_semi_sync_source_enabled": "ON"}},
	} {
		for values, want := range map[string]int{test.durable: 0, test.lossy: 1} {
			for value := range strings.FieldsSeq(values) {
				s := with(test.name, value)
				maps.Copy(s, test.others)
				if got := s.losses(); len(got) != want {
					t.Errorf("%s = %s with %v: got %q, want %d losses",
						test.name, value, test.others, got, want)
				}
			}
		}
	}
}

func TestIsolationIsSetUnderTheNameThatTheServerHas(t *testing.T) {
	for _, name := range []string{"transaction_isolation", "tx_isolation"} {
		s := settings{name: "SERIALIZABLE"}
		statement := s.statement(1, "", "1", "1")
		if !strings.Contains(statement, " "+name+" = 'SERIALIZABLE'") || s.isolation() != s[name] {
			t.Errorf("%s: got the level %q, and %s", name, s.isolation(), statement)
		}
	}
}

func TestEverySpellingOfReadOnlyIsRecognised(t *testing.T) {
	for value, want := range map[string]bool{
		"0": false, "OFF": false, "1": true, "ON": true, "NO_LOCK": true, "NO_LOCK_NO_ADMIN": true,
	} {
		if got := isOn(value); got != want {
			t.Errorf("%s: got %t, want %t", value, got, want)
		}
	}
}
