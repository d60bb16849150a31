package saga_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/examples/orders/saga"
	"github.com/outboxgen/outboxgen/examples/orders/saga/internal/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/postgrestest"
)

var ordinary, undeliverable = uuid.UUID{1}, uuid.UUID{2}

func TestSagaSurvivesAKillAtEachStep(t *testing.T) {
	for _, c := range []struct {
		order uuid.UUID
		steps []string
		want  string
	}{
		{ordinary, []string{"reserve", "pay", "deliver"}, "confirmed"},
		{ordinary, []string{"reserve", "expire"}, "expired"},
		{ordinary, []string{"reserve", "expire", "pay", "refund"}, "refunded"},
		{undeliverable, []string{"reserve", "pay", "compensate", "refund"}, "refunded"},
	} {
		t.Run(fmt.Sprint(c.steps), func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			for _, step := range c.steps {
				if step == "expire" {
					jobstest.MakeDue(t, s.Store)
				}
				s.killAt(t, step, c.order)
				if step == "reserve" || step == "pay" || step == "expire" {
					s.do(step, c.order) // for other steps, the next runner takes over
				}
			}
			s.do("work", c.order)
			s.verify(t, c.want)
		})
	}
}

func TestBookingThatTimedOutIsRecalledBeforeTheRefund(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.do("reserve", ordinary)
	s.do("pay", ordinary)
	down := s.Checkout
	down.Deliver = func(ctx context.Context, key, order uuid.UUID) error {
		check(s.Deliver(ctx, key, order))
		return context.DeadlineExceeded // the answer is lost
	}
	down.Recall = func(context.Context, uuid.UUID, uuid.UUID) error {
		return jobs.Snooze(time.Hour)
	}
	partners := events.PartnersQueue(down)
	jobstest.Drain(t, s.Store, partners)
	jobstest.MakeDue(t, s.Store)
	refusal := outbox.Permanent(errors.New("the account is suspended"))
	jobstest.Drain(t, s.Store, jobstest.Dying[events.OrderConfirmV1](t, partners, refusal))

	var booking uuid.UUID
	check(s.pool.QueryRow(t.Context(), "SELECT key FROM calls").Scan(&booking))
	recall := events.OrderRecallV1{OrderID: ordinary, Booking: booking}
	jobstest.RequireEnqueued(t, s.Store, nil, recall)
	jobstest.MakeDue(t, s.Store)
	s.killAt(t, "recall", ordinary)
	s.do("work", ordinary)
	s.verify(t, "refunded")
}

func TestPaymentRacesTheTimeout(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.Timeout = 0
	for i := range 30 {
		order, paid := uuid.New(), make(chan struct{})
		s.do("reserve", order)
		pay := func() {
			s.do("pay", order)
			s.do("pay", order) // providers repeat their notifications
			close(paid)
		}
		// The timeout is already running when the payment arrives.
		jobstest.Drain(t, s.Store, s.Queues()[0].Use(
			func(ctx context.Context, _ *jobs.Call, next func(context.Context) error) error {
				switch i % 3 {
				case 0:
					pay()
				case 1:
					go pay()
				case 2:
					defer func() { go pay() }()
				}
				return next(ctx)
			}))
		<-paid
	}
	s.do("work", uuid.Nil)
	s.verify(t, "confirmed", "refunded")
}

// TestMain runs one step in the processes that killAt starts.
func TestMain(m *testing.M) {
	if url := os.Getenv("SAGA_DATABASE"); url != "" {
		pool, err := pgxpool.New(context.Background(), url)
		check(err)
		shopOn(pool, os.Args[1]).do(os.Args[1], uuid.MustParse(os.Args[2]))
		return
	}
	m.Run()
}

// shop is a checkout whose partners record their calls.
type shop struct {
	saga.Checkout
	pool   *pgxpool.Pool
	stopAt string
}

func newShop(t *testing.T) *shop {
	s := shopOn(postgrestest.Open(t), "")
	files, err := filepath.Glob("migrations/*.sql")
	check(err)
	for _, name := range files {
		text, err := os.ReadFile(name)
		check(err)
		s.exec(string(text))
	}
	s.exec(`INSERT INTO stock VALUES ('mug', 100);
		CREATE TABLE calls (key uuid PRIMARY KEY, order_id uuid, partner text)`)
	return s
}

func shopOn(pool *pgxpool.Pool, stopAt string) *shop {
	s := &shop{pool: pool, stopAt: stopAt}
	partner := func(name string) saga.Partner {
		return func(_ context.Context, key, order uuid.UUID) error {
			if name == "deliver" && order == undeliverable {
				return outbox.Permanent(errors.New("no such address"))
			}
			s.exec("INSERT INTO calls VALUES ($1, $2, $3) ON CONFLICT DO NOTHING", key, order, name)
			s.reached(name)
			return nil
		}
	}
	s.Checkout = saga.Checkout{
		Store: events.NewStore(pool), Timeout: time.Hour,
		Deliver: partner("deliver"), Refund: partner("refund"),
		Recall: func(_ context.Context, key, _ uuid.UUID) error {
			s.exec("DELETE FROM calls WHERE key = $1", key)
			s.reached("recall")
			return nil
		},
	}
	return s
}

// reached is called when a step has done its work but not committed. It may wait to be killed.
func (s *shop) reached(step string) {
	if step == s.stopAt {
		fmt.Println(step)
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}
}

// do makes a request or, for other steps, runs the due jobs.
func (s *shop) do(step string, order uuid.UUID) {
	ctx := context.Background()
	if step == "reserve" || step == "pay" {
		check(s.Store.Transact(ctx, func(tx pgx.Tx) error {
			defer s.reached(step)
			if step == "pay" {
				return s.Pay(ctx, tx, order)
			}
			return s.Reserve(ctx, tx, order, "mug", 1)
		}))
		return
	}
	queues := s.Queues()
	for i, q := range queues {
		q.Rate = jobs.Rate{}
		queues[i] = q.Use(s.watch)
	}
	runner, err := jobs.NewRunner(s.Store, jobs.Config{}, queues...)
	check(err)
	_, err = runner.RunOnce(ctx)
	check(err)
}

func (s *shop) watch(ctx context.Context, job *jobs.Call, next func(context.Context) error) error {
	if job.Dead {
		defer s.reached("compensate")
	} else if job.Type.Name == "order.expire" {
		defer s.reached("expire")
	}
	return next(ctx)
}

// killAt runs a step in another process, kills it before the commit, and ends its leases.
func (s *shop) killAt(t *testing.T, step string, order uuid.UUID) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], step, order.String())
	cmd.Env = append(os.Environ(), "SAGA_DATABASE="+s.pool.Config().ConnString())
	cmd.Stderr = t.Output()
	_, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	check(errors.Join(inErr, outErr, cmd.Start()))
	if !bufio.NewScanner(out).Scan() {
		t.Errorf("the process did not reach the step %s", step)
	}
	_, _ = cmd.Process.Kill(), cmd.Wait()
	s.exec("UPDATE job SET available_at = now() WHERE state = 'running'")
}

// verify checks the set of final states, and that stock, deliveries and refunds match them.
func (s *shop) verify(t *testing.T, want ...string) {
	var states []string
	var stock, calls, idle bool
	check(s.pool.QueryRow(t.Context(), `SELECT array_agg(DISTINCT state ORDER BY state),
		count(*) FILTER (WHERE state = 'confirmed') = (SELECT 100 - available FROM stock),
		bool_and(ARRAY(SELECT partner FROM calls WHERE order_id = c.order_id)::text = CASE state
			WHEN 'confirmed' THEN '{deliver}' WHEN 'refunded' THEN '{refund}' ELSE '{}' END),
		NOT EXISTS (SELECT FROM job WHERE state <> 'dead')
		FROM checkouts c`).Scan(&states, &stock, &calls, &idle))
	if fmt.Sprint(states) != fmt.Sprint(want) || !stock || !calls || !idle {
		t.Errorf("got states %v, want %v; stock matches: %v; calls match: %v; no job is left: %v",
			states, want, stock, calls, idle)
	}
}

func (s *shop) exec(statement string, args ...any) {
	_, err := s.pool.Exec(context.Background(), statement, args...)
	check(err)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
