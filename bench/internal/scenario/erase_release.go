package scenario

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// erasureLoad is an erasure among published events, with the bound of its time against a release.
type erasureLoad struct {
	what     string
	events   int
	isDryRun bool
}

// erasureAgainstRelease compares the time of an erasure with a release's, on the same tables.
func erasureAgainstRelease(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	err = withDrainers(l, "eraser", func(d drainers) error {
		today, released, err := d.buildBoth(ctx)
		if err != nil {
			return err
		}
		for _, load := range []erasureLoad{
			{"erase one person", lab.Pick(l, 100_000, 20_000), false},
			{"a dry run for one person", lab.Pick(l, 1_000_000, 100_000), true},
		} {
			claim, err := load.compare(ctx, l, today, released)
			if err != nil {
				return err
			}
			r.Claims = append(r.Claims, claim)
		}
		return nil
	})
	return r, err
}

func (e erasureLoad) compare(
	ctx context.Context, l *lab.Lab, today, released string,
) (report.Claim, error) {
	db, err := l.Database(ctx, 2)
	if err != nil {
		return report.Claim{}, err
	}
	defer db.Drop()

	site := &erasureSite{db: db, store: events.NewStore(db.Pool), isDryRun: e.isDryRun}
	if err := site.fill(ctx, e.events); err != nil {
		return report.Claim{}, err
	}
	times, err := interleave(1,
		func() (float64, error) { return site.eraseWith(ctx, released) },
		func() (float64, error) { return site.eraseWith(ctx, today) })
	if err != nil {
		return report.Claim{}, err
	}
	return report.Claim{
		What: fmt.Sprintf("%s among %s published events: time, against %s",
			e.what, report.Number(float64(e.events)), lastRelease),
		Values: times[1].Over(times[0]), Unit: "×", Bound: report.AtMost(1.1),
		Detail: fmt.Sprintf("%.1f s against %.1f s", times[1].Median(), times[0].Median()),
	}, nil
}

// eraseWith returns the seconds that a build of the command eraser takes for the next person.
func (s *erasureSite) eraseWith(ctx context.Context, program string) (seconds float64, _ error) {
	subject, err := s.nextPerson(ctx)
	if err != nil {
		return 0, err
	}
	out, err := outputOf(ctx, ".", program, "-database", s.db.URL, "-subject", subject,
		fmt.Sprint("-dry-run=", s.isDryRun))
	if err != nil {
		return 0, err
	}
	var rows int
	if _, err := fmt.Sscan(out, &rows, &seconds); err != nil || rows != eventsPerPerson {
		return 0, fmt.Errorf("bench: eraser printed %q, want %d rows", out, eventsPerPerson)
	}
	return seconds, nil
}

const eventsPerPerson = 20

// erasureSite is a database from which each round erases another person.
type erasureSite struct {
	db     *lab.Database
	store  *events.Store
	erased int

	isDryRun bool
}

// fill inserts n published events. Each person's are spread over the table.
func (s *erasureSite) fill(ctx context.Context, n int) error {
	if _, err := s.db.Exec(ctx, fixtures.Schema("postgresql/personal")); err != nil {
		return err
	}
	// Maintain creates the partitions.
	if _, err := parts.Of(s.store).Maintain(ctx, eventstore.MaintainParams{}); err != nil {
		return err
	}
	if _, err := s.db.Exec(ctx, `
		INSERT INTO outbox_sent (shard, seq, id, type, version, topic, key, payload, content_type,
			attempts, created_at, sent_at)
		SELECT n % 4, -n, gen_random_uuid(), 'order.placed', 2, 'orders', 'shop',
			convert_to(format('{"shop":"%s","customer_id":"%s","email":"%s@shop.example"}',
				repeat('x', 200), md5((n % $2)::text)::uuid, n % $2), 'UTF8'),
			'application/json', 0, now(), now() + n / 100 * interval '1 ms'
		FROM generate_series(1, $1::integer) AS n`, n, n/eventsPerPerson); err != nil {
		return err
	}
	if _, err := s.db.Exec(ctx, "VACUUM (ANALYZE) outbox_sent"); err != nil {
		return err
	}
	return s.db.Checkpoint(ctx)
}

func (s *erasureSite) nextPerson(ctx context.Context) (subject string, err error) {
	s.erased++
	err = s.db.QueryRow(ctx, "SELECT md5($1::integer::text)::uuid::text", s.erased).Scan(&subject)
	return subject, err
}
