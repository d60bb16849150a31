package main

import "testing"

func TestGeneratedQueriesAreUpToDate(t *testing.T) {
	_, isCurrent, err := checkStamp()
	if err != nil {
		t.Fatal(err)
	}
	if !isCurrent {
		t.Error("a query, a migration or this program has changed; run make generate")
	}
}
