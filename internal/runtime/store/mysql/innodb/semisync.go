package innodb

import (
	"context"
	"strings"
)

// ReadSemiSync returns the primary's settings and counters of semi-synchronous replication. Their
// names have no prefix, because MySQL has two: wait_point stands for both
// rpl_semi_sync_master_wait_point and rpl_semi_sync_source_wait_point.
//
// Without a binary log it returns none, because the settings then have no effect, although the
// server reports that it is waiting for replicas.
func (s *Server) ReadSemiSync(ctx context.Context) (map[string]string, error) {
	log, err := pairs(ctx, s.pool, "SHOW GLOBAL VARIABLES LIKE 'log_bin'")
	if err != nil || log["log_bin"] != "ON" {
		return nil, err
	}

	values := map[string]string{}
	for _, list := range []string{"VARIABLES", "STATUS"} {
		found, err := pairs(ctx, s.pool, "SHOW GLOBAL "+list+" LIKE 'rpl_semi_sync_%'")
		if err != nil {
			return nil, err
		}
		for name, value := range found {
			name = strings.Replace(strings.ToLower(name), "_source_", "_master_", 1)
			if name, ok := strings.CutPrefix(name, "rpl_semi_sync_master_"); ok {
				values[name] = value
			}
		}
	}
	return values, nil
}
