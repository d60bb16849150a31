package storesuite

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

type tickArgs struct{}

func (tickArgs) OutboxJob() jobs.Spec {
	return jobs.Spec{Type: &jobs.Type{
		Name: "tick", Version: 1, Queue: "q", Args: tickArgs{},
		Cron: "30 2 * * *", Zone: "Europe/Berlin",
	}}
}

// wantTicks starts two new runners at a UTC time in 2099, and checks which ticks they run. Berlin's
// clocks change on 29 March and 25 October of that year.
func (w *jobWorld) wantTicks(skipMissed bool, at string, want ...string) {
	w.Helper()
	w.wantTicksOf(tickArgs{}.OutboxJob().Type.Cron, skipMissed, at, want...)
}

func (w *jobWorld) wantTicksOf(cron string, skipMissed bool, at string, want ...string) {
	w.Helper()
	t := tickArgs{}.OutboxJob().Type
	t.Cron, t.SkipMissed = cron, skipMissed
	got, _ := w.runTicks(t, at)
	w.want("ticks at "+at, got, want)
}

// runTicks returns the sorted ticks that two runners run, and their log.
func (w *jobWorld) runTicks(t *jobs.Type, at string) (got []string, logged string) {
	w.Helper()
	now, err := time.Parse("2006 Jan 2 15:04", "2099 "+at)
	w.must(err)
	var mu sync.Mutex
	var log strings.Builder
	config := jobs.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	route := jobs.Route{Type: t}
	route.Run = func(_ context.Context, job *jobs.Attempt, _ jobs.Args) error {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, job.Info.Tick.UTC().Format("Jan 2 15:04"))
		return nil
	}
	var runners sync.WaitGroup
	for range 2 {
		store := faultyJobStore{w.store, &faultyJobDB{DB: parts.Of(w.store).Jobs, now: now}}
		q := jobs.Queue{Name: "q", Routes: []jobs.Route{route}}
		r, err := jobs.NewRunner(store, config, q)
		w.must(err)
		runners.Go(func() {
			_, err := r.RunOnce(w.ctx)
			w.want("RunOnce", err, nil)
		})
	}
	runners.Wait()
	slices.Sort(got)
	return got, log.String()
}

var jobSchedules = jobTests{
	"ScheduleSurvivesRestartsAndDaylightSaving": func(w *jobWorld) {
		w.wantTicks(false, "Mar 29 00:59", "Mar 28 01:30")
		w.wantTicks(false, "Mar 29 01:00", "Mar 29 01:00")
		w.wantTicks(false, "Mar 29 01:31")
		w.wantTicks(false, "Oct 25 00:31", "Oct 25 00:30")
		w.wantTicks(false, "Oct 24 00:31") // the clock was set back
		w.wantTicks(false, "Oct 25 01:31")
	},
	"ChangedScheduleRunsNoPastTick": func(w *jobWorld) {
		w.wantTicks(false, "Jan 1 01:30", "Jan 1 01:30")
		w.wantTicks(false, "Jan 1 14:00")
		w.wantTicksOf("0 2,4 * * *", false, "Jan 1 14:01")
		w.wantTicks(false, "Jan 2 01:00") // the old release is still running
		w.wantTicksOf("0 2,4 * * *", false, "Jan 2 01:00", "Jan 2 01:00")
	},
	"ScheduleRestoredOrChangedDuringDowntimeRunsNoPastTick": func(w *jobWorld) {
		w.wantTicks(false, "Jan 1 01:30", "Jan 1 01:30")
		w.wantTicksOf("", false, "Jan 1 14:00")
		w.wantTicks(false, "Jan 5 14:00")
		w.wantTicksOf("0 4 * * *", false, "Jan 7 14:00")
		w.wantTicks(false, "Jan 9 14:00")
		w.wantTicks(false, "Jan 11 14:00", "Jan 11 01:30")
	},
	"ScheduleReportsOrRunsMissedTicks": func(w *jobWorld) {
		w.wantTicks(false, "Jan 1 01:30", "Jan 1 01:30")
		t := tickArgs{}.OutboxJob().Type
		_, log := w.runTicks(t, "Jan 4 14:00")
		w.want(log, strings.Count(log, "type=tick@1 ticks=2 first=2099-01-02T01:30"), 1)
		t.SkipMissed = true
		_, log = w.runTicks(t, "Jan 7 14:00")
		w.want(log, strings.Count(log, "ticks=3"), 1)
		t.SkipMissed, t.RunMissed = false, true
		got, _ := w.runTicks(t, "Apr 20 14:00")
		rest, _ := w.runTicks(t, "Apr 20 14:00")
		got = append(got, rest...)
		w.want("runs and distinct ticks", []int{len(got), len(slices.Compact(got))}, "[103 103]")
	},
	"ScheduleSkipsMissedAndPausedTicks": func(w *jobWorld) {
		w.wantTicks(true, "Jan 1 09:00")
		w.wantTicks(true, "Jan 2 01:30", "Jan 2 01:30")
		w.must(jobs.OperatorOf(w.store).PauseSchedule(w.ctx, "tick", true))
		w.wantTicks(false, "Jan 3 01:30")
		w.must(jobs.OperatorOf(w.store).PauseSchedule(w.ctx, "tick", false))
		w.wantTicks(false, "Jan 4 01:30", "Jan 4 01:30")
	},
}
