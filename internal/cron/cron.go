// Package cron computes the ticks of a cron expression in a time zone. The gronx package parses
// and matches expressions; this one adds the rules for daylight saving.
package cron

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // minimal containers have no zone files

	"github.com/adhocore/gronx"
)

const (
	day = 24 * time.Hour
	// horizon is the longest gap between ticks, in days: 29 February can be eight years away.
	horizon = 8*366 + 2
)

var macros = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *",
}

// Schedule is a parsed expression. A fixed time that daylight saving skips ticks when the gap ends,
// and one that it repeats ticks once. If the hour starts with *, ticks follow elapsed time.
type Schedule struct {
	zone    *time.Location
	days    string          // an expression that matches every minute of the scheduled days
	times   []time.Duration // on the wall clock, since midnight
	elapsed bool
}

// Parse parses five fields, or a macro such as @daily. The zone is an IANA name, or "" for UTC.
func Parse(expression, zone string) (*Schedule, error) {
	location, err := time.LoadLocation(zone)
	if err != nil || zone == "Local" {
		return nil, fmt.Errorf("unknown time zone %q; use a name such as Europe/Berlin", zone)
	}
	if expanded, ok := macros[expression]; ok {
		expression = expanded
	}
	f := strings.Fields(expression)
	if len(f) != 5 || !gronx.IsValid(expression) || !itemsMatch(f) {
		return nil, errors.New("not a cron expression; expected minute (0-59), hour (0-23), " +
			"day (1-31), month (1-12) and weekday (0-7)")
	}
	s := &Schedule{zone: location, days: "* * " + strings.Join(f[2:], " "), elapsed: f[1][0] == '*'}
	start := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	for d := time.Duration(0); d < day; d += time.Minute {
		if matches(f[0]+" "+f[1]+" * * *", start.Add(d)) {
			s.times = append(s.times, d)
		}
	}
	if s.Next(start).IsZero() {
		return nil, errors.New("the cron expression matches no date")
	}
	return s, nil
}

// itemsMatch reports whether every list item in the five fields matches some time. gronx.IsValid
// checks a list only up to the item that matches the time at which the process started.
func itemsMatch(fields []string) bool {
	for i, field := range fields {
		for item := range strings.SplitSeq(field, ",") {
			alone, found := strings.Repeat("* ", i)+item+strings.Repeat(" *", 4-i), false
			for n := 0; n < 366 && !found; n++ {
				found = matches(alone, time.Date(2024, 1, 1+n, n%24, n%60, 0, 0, time.UTC))
			}
			if !found {
				return false
			}
		}
	}
	return true
}

func matches(expression string, wall time.Time) bool {
	due, err := gronx.New().IsDue(expression, wall)
	return due && err == nil
}

// Next returns the first tick after t, or the zero time if there is none.
func (s *Schedule) Next(t time.Time) time.Time {
	for n := -1; n < horizon; n++ {
		for _, tick := range s.ticks(t, n) {
			if tick.After(t) {
				return tick
			}
		}
	}
	return time.Time{}
}

// Last returns the last tick at or before t, or the zero time if there is none.
func (s *Schedule) Last(t time.Time) time.Time {
	for n := 1; n > -horizon; n-- {
		for _, tick := range slices.Backward(s.ticks(t, n)) {
			if !tick.After(t) {
				return tick
			}
		}
	}
	return time.Time{}
}

// ticks returns the sorted ticks of the nth local day after t.
func (s *Schedule) ticks(t time.Time, n int) (ticks []time.Time) {
	y, m, d := t.In(s.zone).Date()
	midnight := time.Date(y, m, d+n, 0, 0, 0, 0, time.UTC)
	if !matches(s.days, midnight) {
		return nil
	}
	for _, d := range s.times {
		ticks = append(ticks, s.instants(midnight.Add(d))...)
	}
	slices.SortFunc(ticks, time.Time.Compare)
	return ticks
}

// instants returns the ticks for a wall-clock time, which is given as if it were UTC.
func (s *Schedule) instants(wall time.Time) (found []time.Time) {
	before, after := s.offset(wall.Add(-day)), s.offset(wall.Add(day))
	for _, offset := range slices.Compact([]time.Duration{before, after}) {
		if t := wall.Add(-offset); s.offset(t) == offset {
			found = append(found, t)
		}
	}
	switch {
	case s.elapsed:
		return found
	case len(found) == 0:
		gapEnd, _ := wall.Add(-before).In(s.zone).ZoneBounds()
		return []time.Time{gapEnd.UTC()}
	}
	return found[:1]
}

func (s *Schedule) offset(t time.Time) time.Duration {
	_, seconds := t.In(s.zone).Zone()
	return time.Duration(seconds) * time.Second
}
