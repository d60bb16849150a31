package catalogue

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

var (
	integerPattern = regexp.MustCompile(`^-?(0|[1-9][0-9]*)$`)
	numberPattern  = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)
	spanPattern    = regexp.MustCompile(
		`^(?:([0-9]+)d)?(?:([0-9]+)h)?(?:([0-9]+)m)?(?:([0-9]+)s)?(?:([0-9]+)ms)?$`)
)

// isInteger reports whether a plain scalar is a whole number in decimal digits, of any size.
func isInteger(v *source.Node) bool {
	return (v.Reading == source.Integer || v.Reading == source.Float) &&
		integerPattern.MatchString(v.Text)
}

func isNumber(v *source.Node) bool {
	return (v.Reading == source.Integer || v.Reading == source.Float) &&
		numberPattern.MatchString(v.Text)
}

func isBool(v *source.Node) bool {
	return v.Reading == source.Bool && (v.Text == "true" || v.Text == "false")
}

func isDate(v *source.Node) bool {
	_, err := time.Parse(time.DateOnly, v.Text)
	return err == nil
}

func quoted(s string) string { return strconv.Quote(s) }

// text returns a scalar's text without surrounding white space.
func text(v *source.Node) string { return strings.TrimSpace(v.Text) }

// integer reads a whole number from lowest to highest.
func (d *decoder) integer(p source.Pair, lowest, highest int, into *int) {
	n, err := strconv.Atoi(p.Value.Text)
	if err != nil || n < lowest || n > highest {
		d.add(diag.New(diag.ValueRange, p.Value.Pos, "key %q must be from %d to %d, not %s",
			p.Key.Text,
			lowest, highest, p.Value.Text))
		return
	}
	*into = n
}

// span reads a duration of whole seconds: 0, or days, hours, minutes and seconds such as 1d12h.
func (d *decoder) span(p source.Pair, highest time.Duration, into *time.Duration) {
	v := p.Value
	value, err := parseSpan(v.Text)
	switch {
	case err != nil || value < highest && value%time.Second != 0:
		d.add(diag.New(diag.ValueKind, v.Pos, "%s is not a duration", shown(v)).
			WithHelp("write days, hours, minutes and seconds in this order, such as 72h or " +
				"1d12h, or 0"))
	case value > highest:
		d.add(diag.New(diag.ValueRange, v.Pos, "key %q must be at most %s, not %s", p.Key.Text,
			formatDays(highest), v.Text))
	default:
		*into = value
	}
}

// duration reads a duration from lowest to highest. Unlike span, it accepts milliseconds.
func (d *decoder) duration(p source.Pair, lowest, highest time.Duration, into *time.Duration) {
	v, limit := p.Value, formatDays(highest)
	if highest < 24*time.Hour {
		limit = strings.TrimSuffix(highest.String(), "0m0s")
	}
	switch value, err := parseSpan(v.Text); {
	case err != nil:
		d.add(diag.New(diag.ValueKind, v.Pos, "%s is not a duration", shown(v)).
			WithHelp("write whole numbers with units, such as 500ms, 10s or 1d12h"))
	case value < lowest || value > highest:
		d.add(diag.New(diag.ValueRange, v.Pos, "key %q must be from %s to %s, not %s", p.Key.Text,
			lowest, limit, v.Text))
	default:
		*into = value
	}
}

// spanRange reads two durations, such as 100ms..15m: the lesser one first.
func (d *decoder) spanRange(p source.Pair, highest time.Duration, low, high *time.Duration) {
	v := p.Value
	from, to, both := strings.Cut(v.Text, "..")
	shortest, err := parseSpan(from)
	longest, other := parseSpan(to)
	switch {
	case !both || err != nil || other != nil:
		d.add(diag.New(diag.ValueKind, v.Pos, "%s is not a range of durations", shown(v)).
			WithHelp("write the minimum and maximum, such as 100ms..15m"))
	case shortest == 0 || shortest > longest:
		d.add(diag.New(diag.ValueRange, v.Pos, "%s is not an ascending range of positive durations",
			shown(v)).WithHelp("put the shorter duration first, and make it at least 1ms"))
	case longest > highest:
		d.add(diag.New(diag.ValueRange, v.Pos, "key %q must be at most %s, not %s", p.Key.Text,
			formatDays(highest), to))
	default:
		*low, *high = shortest, longest
	}
}

func parseSpan(s string) (time.Duration, error) {
	if s == "0" {
		return 0, nil
	}
	m := spanPattern.FindStringSubmatch(s)
	if m == nil || s == "" {
		return 0, fmt.Errorf("%q is not a duration", s)
	}
	total := time.Duration(0)
	for i, unit := range []time.Duration{
		24 * time.Hour, time.Hour, time.Minute, time.Second, time.Millisecond,
	} {
		if m[i+1] == "" {
			continue
		}
		n, err := strconv.ParseInt(m[i+1], 10, 64)
		if err != nil || n > int64((math.MaxInt64-total)/unit) {
			return math.MaxInt64, nil // more than any limit
		}
		total += time.Duration(n) * unit
	}
	return total, nil
}

func formatDays(d time.Duration) string { return fmt.Sprintf("%dd", int(d.Hours()/24)) }

// choose reads a value that must be one of choices.
func (d *decoder) choose(p source.Pair, choices []string, into *string) {
	if slices.Contains(choices, p.Value.Text) {
		*into = p.Value.Text
		return
	}

	x := diag.New(diag.ValueUnknown, p.Value.Pos, "unknown %s %q", p.Key.Text, p.Value.Text)
	if near := diag.Nearest(p.Value.Text, choices); near != "" {
		d.add(x.WithHelp("did you mean %q?", near))
		return
	}
	d.add(x.WithHelp("use %s", alternatives(choices)))
}

// alternatives lists choices for a message, as in "a, b or c".
func alternatives(choices []string) string {
	last := len(choices) - 1
	if last < 1 {
		return strings.Join(choices, "")
	}
	return strings.Join(choices[:last], ", ") + " or " + choices[last]
}
