package survey

import (
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
)

func TestOldDataOnAStandbyIsNotTakenForStoppedProcesses(t *testing.T) {
	absent := []Consumer{{Name: "books", Seen: Presence{Known: true, Ever: true, Ago: time.Hour}}}
	for name, c := range map[string]struct {
		standby   pgcatalog.Standby
		consumers []Consumer
		want      []string
	}{
		"primary":  {pgcatalog.Standby{}, absent, []string{"no process runs it"}},
		"catch-up": {pgcatalog.Standby{Age: time.Second, IsBehind: true}, nil, nil},
		"idle":     {pgcatalog.Standby{Age: time.Hour}, nil, nil},
		"behind": {
			pgcatalog.Standby{Age: time.Hour, IsBehind: true}, absent,
			[]string{"is behind the primary"},
		},
		"uncertain": {
			pgcatalog.Standby{Age: time.Hour}, absent,
			[]string{"may be behind the primary", "no process runs it"},
		},
	} {
		got := (&Survey{Standby: c.standby, Consumers: c.consumers}).Problems()
		if len(got) != len(c.want) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
			continue
		}
		for i, p := range got {
			if !strings.Contains(p.Reason, c.want[i]) {
				t.Errorf("%s: got %q, want %q", name, p.Reason, c.want[i])
			}
		}
	}
}
