package scrub_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
)

// dataException is like lib/pq's error, whose text need not have the code.
type dataException string

func (e dataException) Error() string  { return string(e) }
func (dataException) SQLState() string { return "22P02" }

func TestColumnValuesAreRemovedInAnyLanguage(t *testing.T) {
	t.Parallel()
	const duplicate, syntax = "Error 1062 (23000): ", " (SQLSTATE 22P02)"
	for _, c := range []struct {
		err  error
		want string
	}{
		{errors.New("save: " + duplicate + "Duplicate entry 'o'ann' for key 'PRIMARY'"),
			"save: " + duplicate + "Duplicate entry '…' for key 'PRIMARY'"},
		{errors.New(duplicate + "Doppelter Eintrag 'ann' für Schlüssel 'PRIMARY'"),
			duplicate + "duplicate entry"},
		{errors.New(duplicate + "'ann' は索引 'PRIMARY' で重複しています。"),
			duplicate + "duplicate entry"},
		{errors.New("Error 1292: Truncated incorrect DOUBLE value: 'ann'"),
			"Error 1292: incorrect value"},
		{errors.New("Error 1146 (42S02): Table 'shop.a' doesn't exist"),
			"Error 1146 (42S02): Table 'shop.a' doesn't exist"},
		{errors.New(`ERROR: invalid input syntax for type uuid: "a"nn"` + syntax),
			`ERROR: invalid input syntax for type uuid: "…"` + syntax},
		{errors.New("FEHLER: ungültige Eingabesyntax für Typ uuid: »ann«" + syntax),
			`FEHLER: ungültige Eingabesyntax für Typ uuid: "…"` + syntax},
		{errors.New(`ERROR: invalid input syntax for type uuid: "ann" (SQLSTATE=22P02)`), // bun
			`ERROR: invalid input syntax for type uuid: "…" (SQLSTATE=22P02)`},
		{fmt.Errorf(`step "a": %w`, dataException("pq: valeur « ann » invalide")),
			`step "a": pq: valeur "…" invalide`},
		{errors.New(`ERROR: relation "a" does not exist (SQLSTATE 42P01)`),
			`ERROR: relation "a" does not exist (SQLSTATE 42P01)`},
	} {
		once := scrub.Error(t.Context(), c.err)
		twice := scrub.Error(t.Context(), once)
		if once.Error() != c.want || twice.Error() != c.want || !errors.Is(twice, c.err) {
			t.Errorf("%v: got %q and then %q, want %q", c.err, once, twice, c.want)
		}
	}
}
