package mysqlwatch

import "testing"

func TestWhichStatementsCommit(t *testing.T) {
	for statement, want := range map[string]bool{
		"COMMIT": true, "-- name: X\ncommit": true, "/* c */ TRUNCATE t": true,
		"BEGIN": true, "BEGIN /*traceparent='1'*/": true, "START  TRANSACTION": true,
		"ANALYZE LOCAL TABLE t": true, "SET SESSION autocommit = ON": true, "DROP TABLE t": true,

		"BEGIN NOT ATOMIC DO 0; END": false, "ANALYZE SELECT 1": false, "CHECKSUM TABLE t": false,
		"SET autocommit = 0": false, "SET @a = @@autocommit": false, "SAVEPOINT commits": false,
		"CREATE TEMPORARY TABLE t (n int)": false, "DROP PREPARE p": false, "CALL p()": false,
		"UPDATE t SET note = 'COMMIT'": false,
	} {
		if got := commits.MatchString(statement) && !staysOpen.MatchString(statement); got != want {
			t.Errorf("%q commits: got %v, want %v", statement, got, want)
		}
	}
}
