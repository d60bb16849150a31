package mysqlwatch

import "testing"

func TestOnlyRecognisedStatementsGoWithoutTheGuard(t *testing.T) {
	for want, statements := range map[kind][]string{
		plain: {
			"SELECT 1", " \n\tinsert into t values (?);\n",
			"-- name: A :exec\r\nUPDATE t SET n = 1", "-- a; b\n-- autocommit\nSELECT 1",
			"# note\n/* route='a' */ DELETE FROM t", "REPLACE t VALUES (1)", "SELECT(1)",
			"WITH a AS (SELECT 1) SELECT * FROM a /* trace */", "SET @n := ROW_COUNT()",
			"SELECT ROW_COUNT() FROM t FOR UPDATE", "SET @a = IF(ROW_COUNT(), 1, 'b'), @b = 2",
			"DELETE FROM t; /* trace */", "SET @n = GREATEST(0, ROW_COUNT())",
			"/** a * b **/ INSERT IGNORE INTO t VALUES (1)", "SET @a = IF(?, NULL, -1)",
		},
		locking: {"SELECT get_lock('a', 0)"},
		diagnostic: {
			"SHOW ERRORS LIMIT 1 /* trace */", "show count(*) warnings", "SELECT ROW_COUNT();",
			"GET DIAGNOSTICS @n = NUMBER", "SELECT @@session.warning_count AS n",
			"SHOW WARNINGS; /* trace */", "/** comment */ SELECT ROW_COUNT()",
		},
		other: {
			"", "COMMIT", "CALL p()", "DO f()", "SELECTED", "SAVEPOINT a", "EXECUTE s",
			"SHOW TABLES",
			"SELECT 1; COMMIT", "SHOW ERRORS; COMMIT", "SELECT ';'", "SELECT @@autocommit",
			"/*! COMMIT */ -- SELECT", "/*!50000 CREATE TABLE t */ SELECT 1", "SELECT /*M! 1 */",
			"/*m!100000 CREATE TABLE t */ SELECT 1", "-- \rSELECT 1\nCOMMIT", "--\nCOMMIT\nSELECT",
			"/* SELECT */ COMMIT", "/* /* */ CREATE TABLE t /* */ SELECT 1", "-- SELECT 1",
			"SET @a = 1, wait_timeout = 1", "SET @@wait_timeout = 1",
			"SELECT 1; /*! COMMIT */", "SELECT 1; /* */ COMMIT", "-- a;\nCOMMIT",
			"SET @a = '; -- ', wait_timeout = 1\n", "SELECT '; -- '; COMMIT\n",
			"SELECT '; /* '; COMMIT -- */", "SET @a = '; /* ', wait_timeout = 1 -- */",
			"SET STATEMENT a = 1 FOR COMMIT", "/** SELECT **/ COMMIT /* */",
			"SET @a = IF(1, f(), 2), time_zone = f()", "SET @a = 1, NAMES latin1",
			"DELETE IGNORE a FROM a JOIN b", "delete quick/**/\nignore FROM a USING a JOIN b",
		},
	} {
		for _, statement := range statements {
			if got := kindOf(statement); got != want {
				t.Errorf("%q: got the kind %d, want %d", statement, got, want)
			}
		}
	}
}
