package pglogin

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/silence"
)

func TestEachOfSeveralAddressesGetsTheShortTimeout(t *testing.T) {
	t.Setenv("PGCONNECT_TIMEOUT", "")
	one, two := []string{"127.0.0.1"}, []string{"127.0.0.1", "127.0.0.2"}
	for name, c := range map[string]struct {
		options   string
		addresses []string
		want      time.Duration
	}{
		"one address":      {"", one, silence.ConnectTimeout},
		"two addresses":    {"", two, hostTimeout},
		"a chosen timeout": {"?connect_timeout=30", two, 30 * time.Second},
	} {
		pool, err := pgxpool.ParseConfig("postgres://database.test/shop" + c.options)
		if err != nil {
			t.Fatal(err)
		}
		config := pool.ConnConfig
		config.LookupFunc = func(context.Context, string) ([]string, error) {
			return c.addresses, nil
		}

		Config{}.Configure(pool)
		if err := pool.BeforeConnect(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		if config.ConnectTimeout != c.want {
			t.Errorf("%s: got a timeout of %v, want %v", name, config.ConnectTimeout, c.want)
		}
	}
}
