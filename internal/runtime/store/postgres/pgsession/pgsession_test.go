package pgsession

import "testing"

func TestKeepsTransactionAcceptsOnlySingleDataStatements(t *testing.T) {
	for sql, want := range map[string]bool{
		"SELECT 1": true, "\n\tupdate t SET n = 1;\n": true, Query: true,
		"-- name: A :exec\n-- a; b\nINSERT INTO t VALUES (1)": true,

		"": false, "--": false, "COMMIT": false, "CALL p()": false, "select_orders": false,
		"SELECT 1; COMMIT": false, "-- SELECT \nEND": false, "--\rCOMMIT;\nSELECT 1": false,
		"/* SELECT */ ABORT": false,
	} {
		if got := KeepsTransaction(sql); got != want {
			t.Errorf("%q: got %v, want %v", sql, got, want)
		}
	}
}
