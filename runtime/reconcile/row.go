package reconcile

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
)

// keyOf formats a column's value as an event key.
func (r Rule) keyOf(value any) string {
	var key string
	switch v := value.(type) {
	case string:
		key = v
	case []byte:
		if key = string(v); r.UUID && len(v) == len(uuid.Nil) {
			return uuid.UUID(v).String()
		}
	case float64:
		key = strconv.FormatFloat(v, 'f', -1, 64)
	case time.Time: // Some SQLite drivers convert text that looks like a time.
		key = v.Format(time.RFC3339Nano)
	default:
		key = fmt.Sprint(v)
	}
	if r.UUID {
		// PostgreSQL writes \x before the digits of a bytea.
		if id, err := uuid.Parse(strings.TrimPrefix(key, `\x`)); err == nil {
			return id.String()
		}
	}
	return key
}

// timeOf converts a time column. SQLite has no time type, so applications store text or numbers.
func timeOf(value any) (_ time.Time, ok bool) {
	switch v := value.(type) {
	case time.Time:
		return v, true
	case int64:
		return fromNumber(float64(v)), true
	case float64:
		return fromNumber(v), true
	case []byte:
		return parseTime(string(v))
	case string:
		return parseTime(v)
	}
	return time.Time{}, false
}

// fromNumber reads a Julian day, or Unix time in seconds, milliseconds, microseconds or
// nanoseconds. The magnitude identifies the unit for all times from 1974 to 5000.
func fromNumber(n float64) time.Time {
	const julianEpoch, secondsPerDay = 2440587.5, 86400
	if 0 < n && n < 1e7 {
		return time.UnixMilli(int64((n - julianEpoch) * secondsPerDay * 1e3))
	}
	for i := 0; i < 3 && n >= 1e11; i++ {
		n /= 1000
	}
	return time.UnixMicro(int64(n * 1e6))
}

// layouts accept fractional seconds too. A time without a zone is in UTC, as in SQLite.
var layouts = []string{
	time.DateTime, time.DateTime + "Z07:00", time.DateTime + " -0700", time.DateTime + " Z07:00",
	time.DateTime + "Z0700", time.DateTime + "Z07", "2006-01-02 15:04", time.DateOnly,
}

func parseTime(text string) (_ time.Time, ok bool) {
	// Time.String, the default format of one driver, appends a zone name and a monotonic reading.
	words := strings.Fields(strings.Replace(text, "T", " ", 1))
	text = strings.Join(words[:min(len(words), 3)], " ")
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	n, err := strconv.ParseFloat(text, 64)
	return fromNumber(n), err == nil || text == ""
}
