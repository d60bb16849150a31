package cron

import (
	"strings"
	"testing"
	"time"
)

func TestScheduleTicksInBothDirections(t *testing.T) {
	const berlin = "Europe/Berlin"
	for _, c := range []struct{ name, cron, zone, utc string }{
		{"skipped time", "30 2 * * *", berlin, "260328T0130 260329T0100 260330T0030"},
		{"two skipped times", "0,30 2 * * *", berlin, "260328T0130 260329T0100 260330T0000"},
		{"repeated time", "30 2 * * *", berlin, "261024T0030 261025T0030 261026T0130"},
		{"hourly in spring", "30 * * * *", berlin, "260329T0030 260329T0130 260329T0230"},
		{"hourly in autumn", "30 * * * *", berlin, "261025T0030 261025T0130 261025T0230"},
		{"skipped midnight", "@daily", "America/Havana", "260307T0500 260308T0500 260309T0400"},
		{"leap day", "0 0 29 2 *", "", "240229T0000 280229T0000"},
		{"day or weekday", "0 0 1 * MON", "", "260330T0000 260401T0000 260406T0000"},
		{"day step", "0 0 */10 * *", "", "260101T0000 260111T0000 260121T0000"},
		{"month step", "0 0 1 */3 *", "", "260101T0000 260401T0000"},
		{"open weekday step", "0 0 * * MON/2", "", "260325T0000 260327T0000 260330T0000"},
		{"day step from 0", "0 0 0/10 * *", "", "260120T0000 260130T0000 260210T0000"},
		{"month step from 0", "0 0 1 1,0/6 *", "", "260101T0000 260601T0000 261201T0000"},
		{"Sunday as 7", "0 0 * * 6-7", "", "260328T0000 260329T0000 260404T0000"},
		{"weekend", "0 0 * * SAT-SUN", "", "260328T0000 260329T0000 260404T0000"},
		{"wrapped step", "0 0 * * fri-tue/2", "", "260327T0000 260329T0000 260331T0000"},
		{"wrapped months", "0 0 1 DEC-JAN *", "", "251201T0000 260101T0000 261201T0000"},
		{"wrapped hours", "0 23-0 * * *", "", "260101T2300 260102T0000 260102T2300"},
		{"interval in autumn", "*/30 0-5 * * *", berlin, "261025T0030 261025T0100 261025T0130"},
		{"last day", "0 0 L * *", "", "260131T0000 260228T0000"},
	} {
		s, err := Parse(c.cron, c.zone)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		var previous time.Time
		for i, text := range strings.Fields(c.utc) {
			tick, _ := time.Parse("060102T1504", text)
			next, last := s.Next(previous), s.Last(tick.Add(-time.Second))
			if i > 0 && (!next.Equal(tick) || !last.Equal(previous)) {
				t.Errorf("%s: got %v then %v, want %v then %v", c.name, last, next, previous, tick)
			}
			if i > 0 && len(s.Between(previous, tick, 9)) != 1 {
				t.Errorf("%s: got %v, want only %v", c.name, s.Between(previous, tick, 9), tick)
			}
			previous = tick
		}
	}
}

func TestParseRejectsInvalidSchedules(t *testing.T) {
	for _, c := range [][2]string{
		{""}, {"* * * *"}, {"* * * * * *"}, {"60 * * * *"}, {"0,61 * * * *"}, {"*/0 * * * *"},
		{"0 0 30 2 *"}, {"0 0 * * 8"}, {"a b c d e"}, {"@daily", "Local"}, {"@daily", "Mars"},
		{"0-59,61 * * * *"}, {"0 0 * * 0-6,9"}, {"0 0 1-31,x * *"}, {"0,70/5 * * * *"},
	} {
		if _, err := Parse(c[0], c[1]); err == nil {
			t.Errorf("Parse(%q) succeeded", c)
		}
	}
}
