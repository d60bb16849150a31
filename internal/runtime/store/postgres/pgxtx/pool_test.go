package pgxtx

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
)

func TestExtraPoolHasOneConnectionWhateverTheSizeOfItsSource(t *testing.T) {
	t.Parallel()
	nowhere := "host='" + t.TempDir() + "'" // no server listens in this directory
	sized := nowhere + " pool_max_conns=9 pool_min_conns=4 pool_min_idle_conns=3"
	options := pgxpool.Options{MaxConns: 8, MinConns: new(int32(5)), MinIdleConns: new(int32(2))}
	opened := func(pool *pgxpool.Pool, err error) *pgxpool.Pool {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		return pool
	}

	for name, source := range map[string]*pgxpool.Pool{
		"New":                        opened(pgxpool.New(t.Context(), sized)),
		"New2, sized by its string":  opened(pgxpool.New2(t.Context(), sized, pgxpool.Options{})),
		"New2, sized by its options": opened(pgxpool.New2(t.Context(), nowhere, options)),
	} {
		for minConns := range int32(2) {
			c := opened(ExtraPool(t.Context(), source, minConns)).Config()
			got := [3]int32{c.MaxConns, c.MinConns, c.MinIdleConns}
			if want := [3]int32{1, minConns, 0}; got != want {
				t.Errorf("%s: MaxConns, MinConns and MinIdleConns are %v, want %v", name, got, want)
			}
		}
	}
}
