package compat

import (
	"strconv"
	"strings"
	"time"
)

func forgetsSooner(old, next string) bool {
	return next != "" && (old == "" || duration(next) < duration(old))
}

// duration parses a duration from a model. It returns 0 for "".
func duration(s string) time.Duration {
	d, _ := time.ParseDuration(s)
	return d
}

func orEver(retention string) string {
	if retention == "" {
		return "ever"
	}
	return plain(retention)
}

// number formats n for a message. It returns "" for 0, which means that the key is not set.
func number(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

// plain formats a model's duration as a catalogue would have it: 72h0m0s becomes 72h. It returns ""
// for 0s, which means that the key is not set.
func plain(duration string) string {
	if duration == "0s" {
		return ""
	}
	if s, ok := strings.CutSuffix(duration, "m0s"); ok {
		duration = s + "m"
	}
	if s, ok := strings.CutSuffix(duration, "h0m"); ok {
		duration = s + "h"
	}
	return duration
}
