package census

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFullCountsArePacedAndMayFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Census
		for _, step := range []struct {
			name              string
			after             time.Duration
			rows, limit, want int
			partial           bool
		}{
			{"below the limit", 0, 9, 10, 9, false},
			{"completed in a second", 0, 1000, 10, 1000, false},
			{"reused", 99 * time.Second, 2000, 10, 1000, false},
			{"repeated", time.Second, 2000, 10, 2000, false},
			{"below the limit again", 0, 3, 10, 3, false},
			{"without a limit", 0, 60_000, 0, 60_000, false},
			{"too slow", 0, 60_000, 10, 10, true},
			{"not repeated at once", time.Minute, 20, 10, 10, true},
			{"recovered", maxReuse, 20, 10, 20, false},
		} {
			time.Sleep(step.after)
			got, err := Count(t.Context(), &c, "rows", step.limit,
				func(ctx context.Context, limit int) (int, int, error) {
					n := min(step.rows, limit)
					select {
					case <-ctx.Done():
					case <-time.After(time.Duration(n) * time.Millisecond):
					}
					return n, n, ctx.Err()
				})
			if got != step.want || err != nil || c.Partial() != step.partial {
				t.Errorf("%s: got %d, partial %v, error %v; want %d, partial %v",
					step.name, got, c.Partial(), err, step.want, step.partial)
			}
		}
	})
}

func TestSubjectThatIsNoLongerCountedStopsBeingPartial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Census
		_, err := Count(t.Context(), &c, "rows", 1,
			func(_ context.Context, limit int) (int, int, error) {
				if limit == unlimited {
					return 0, 0, context.DeadlineExceeded
				}
				return limit, limit, nil
			})
		if err != nil || !c.Partial() {
			t.Fatalf("got error %v and partial %v, want a partial count", err, c.Partial())
		}
		time.Sleep(maxReuse)
		if c.Partial() {
			t.Error("the census is still partial")
		}
	})
}

func TestSlowFullCountContinuesInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Census
		c.ContinueDuring(t.Context())
		for _, step := range []struct {
			name       string
			after      time.Duration
			rows, want int
		}{
			{"started", 0, 60, 1},
			{"not started twice", 0, 2, 1},
			{"completed", time.Minute, 70, 60},
			{"kept during the next count", maxReuse, 70, 60},
			{"replaced", 2 * time.Minute, 80, 70},
			{"ended with the test", maxReuse, 80, 70},
		} {
			time.Sleep(step.after)
			got, err := Count(t.Context(), &c, "rows", 1,
				func(ctx context.Context, limit int) (int, int, error) {
					n := min(step.rows, limit)
					select {
					case <-ctx.Done():
					case <-time.After(time.Duration(n) * time.Second):
					}
					return n, n, ctx.Err()
				})
			if got != step.want || err != nil {
				t.Errorf("%s: got %d and %v, want %d", step.name, got, err, step.want)
			}
		}
	})
}
