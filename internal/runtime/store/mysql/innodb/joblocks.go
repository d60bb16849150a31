package innodb

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// JobLockRows inserts the rows of job_lock, as its migration does.
const JobLockRows = "INSERT IGNORE INTO job_lock (n) " +
	"WITH d AS (SELECT 0 AS n UNION SELECT 1 UNION SELECT 2 UNION SELECT 3) " +
	"SELECT 1 + a.n + 4 * b.n + 16 * c.n + 64 * e.n + 256 * f.n FROM d a, d b, d c, d e, d f"

// MissingJobLocks describes a job_lock table that lacks rows.
func (s *Server) MissingJobLocks(ctx context.Context) ([]string, error) {
	var n int
	err := s.pool.QueryRowContext(ctx,
		"SELECT count(*) FROM `"+s.prefixed("job_lock")+"` WHERE n BETWEEN 1 AND 1024").Scan(&n)
	if n == 1024 || handlertx.IsDenied(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return []string{"the table " + s.prefixed("job_lock") + " lacks rows, which delays unique " +
		"jobs: run this with your tables' prefix: " + JobLockRows}, nil
}
