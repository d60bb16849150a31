package outboxredis

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func TestEachValueOfASettingIsSafeOrAProblem(t *testing.T) {
	const sparing = "noeviction volatile-lru volatile-lfu volatile-random volatile-ttl"
	const evicting = "allkeys-lru allkeys-lfu allkeys-random"
	for _, test := range []struct{ name, safe, unsafe string }{
		{"maxmemory-policy", sparing, evicting},
		{"maxmemory_policy", sparing, evicting}, // as INFO spells it
		{"appendonly", "yes", "no"},
		{"aof_enabled", "1", "0"},
		{"appendfsync", "always everysec", "no"},
		{"no-appendfsync-on-rewrite", "no", "yes"},
		{"role", "master", "slave"},
	} {
		for values, want := range map[string]int{test.safe: 0, test.unsafe: 1} {
			for value := range strings.FieldsSeq(values) {
				settings := map[string]string{"aof_enabled": "1"}
				settings[test.name] = value

				var r report.Report
				new(Transport).checkServer(r.About("", ""), settings, 0)
				got, _ := r.Result()
				if len(got) != want || want > 0 && got[0].Severity != transport.Problem {
					t.Errorf("%s %s: got %v, want %d problems", test.name, value, got, want)
				}
			}
		}
	}
}
