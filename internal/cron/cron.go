// Package cron computes the ticks of a cron expression in a time zone. The gronx package parses
// and matches expressions; this one adds the rules for daylight saving.
package cron

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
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
// and one that it repeats ticks once. If the hour starts with *, ticks follow elapsed time. If
// the minute does, they continue in a repeated hour.
type Schedule struct {
	zone    *time.Location
	days    []string        // a pattern that matches every minute of the scheduled days
	times   []time.Duration // on the wall clock, since midnight
	elapsed bool
	repeats bool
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
	if len(f) == 5 {
		f = normalise(expression)
	}
	if len(f) != 5 || !gronx.IsValid(strings.Join(f, " ")) || !itemsMatch(f) {
		return nil, errors.New("not a cron expression; expected minute (0-59), hour (0-23), " +
			"day (1-31), month (1-12) and weekday (0-7)")
	}
	s := &Schedule{zone: location, days: pattern(2, f[2:]...), elapsed: f[1][0] == '*'}
	start := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	minutes := offsets(pattern(0, f[0]), start, time.Minute, time.Hour)
	s.repeats = f[0][0] == '*' && len(minutes) > 1
	for _, hour := range offsets(pattern(1, f[1]), start, time.Hour, day) {
		for _, minute := range minutes {
			s.times = append(s.times, hour+minute)
		}
	}
	if s.Next(start).IsZero() {
		return nil, errors.New("the cron expression matches no date")
	}
	return s, nil
}

// itemsMatch reports whether every list item in the five fields matches some time.
func itemsMatch(fields []string) bool {
	for i, field := range fields {
		for item := range strings.SplitSeq(field, ",") {
			alone, found := pattern(i, item), false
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

// normalise returns five fields with numbers for names, and lists for ranges such as SAT-SUN.
func normalise(expression string) []string {
	segments, err := gronx.Segments(expression)
	if err != nil || len(segments) != 6 {
		return nil
	}
	f := segments[1:] // without the seconds
	f[1], f[3], f[4] = unwrap(f[1], 0, 23), unwrap(f[3], 1, 12), unwrap(f[4], 0, 6)
	f[2], f[3], f[4] = closeSteps(f[2], 1, 31), closeSteps(f[3], 1, 12), closeSteps(f[4], 0, 6)
	return f
}

var openStep = regexp.MustCompile(`^(\d\d?)/([1-9]\d?)$`)

// closeSteps gives a range to each step that has only a start, because versions of gronx disagree
// about such steps. MON/2 ends on Saturday, and 0/2 as the day means the even days.
func closeSteps(field string, lowest, highest int) string {
	items := strings.Split(field, ",")
	for i, item := range items {
		found := openStep.FindStringSubmatch(item)
		if found == nil {
			continue
		}
		from, _ := strconv.Atoi(found[1])
		step, _ := strconv.Atoi(found[2])
		if from < lowest {
			from += step
		}
		if from <= highest {
			items[i] = fmt.Sprintf("%d-%d/%d", from, highest, step)
		}
	}
	return strings.Join(items, ",")
}

var rangeItem = regexp.MustCompile(`^(\d\d?)-(\d\d?)(?:/([1-9]\d?))?$`)

// unwrap lists the values of each range that passes a field's highest value.
func unwrap(field string, lowest, highest int) string {
	var items []string
	for item := range strings.SplitSeq(field, ",") {
		var n [4]int
		for i, digits := range rangeItem.FindStringSubmatch(item) {
			n[i], _ = strconv.Atoi(digits)
		}
		from, to, step, size := n[1], n[2], max(1, n[3]), highest-lowest+1
		if from <= to || from > highest || to < lowest {
			items = append(items, item)
			continue
		}
		for v := from; v <= to+size; v += step {
			items = append(items, strconv.Itoa(lowest+(v-lowest)%size))
		}
	}
	return strings.Join(items, ",")
}

// pattern returns gronx's segments for the given fields, from the ith on, with * for the others.
// Matching an expression instead would parse it again each time.
func pattern(i int, fields ...string) []string {
	segments := slices.Repeat([]string{"*"}, 6)
	copy(segments[1+i:], fields)
	return segments
}

func matches(segments []string, wall time.Time) bool {
	g := gronx.New()
	g.C.SetRef(wall)
	due, err := g.SegmentsDue(segments)
	return due && err == nil
}

// offsets returns the multiples of step, below limit, that match when added to start.
func offsets(segments []string, start time.Time, step, limit time.Duration) (all []time.Duration) {
	for d := time.Duration(0); d < limit; d += step {
		if matches(segments, start.Add(d)) {
			all = append(all, d)
		}
	}
	return all
}

// Between returns the first ticks that are after from and not after to, up to limit.
func (s *Schedule) Between(from, to time.Time, limit int) (all []time.Time) {
	last := from
	for n := -1; n <= int(to.Sub(from)/day)+2 && len(all) < limit; n++ {
		for _, tick := range s.ticks(from, n) {
			if tick.After(last) && !tick.After(to) && len(all) < limit {
				all, last = append(all, tick), tick
			}
		}
	}
	return all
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
	case s.elapsed, s.repeats && len(found) > 0:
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
