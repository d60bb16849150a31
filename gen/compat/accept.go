package compat

import (
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Since records that changes were made after old, so that Accept does not apply old's exceptions
// to them. Compare does this for the changes it returns.
func Since(old lock.Model, changes []Change) {
	for i := range changes {
		changes[i].spent = old.Exceptions
	}
}

// Accept marks the changes that the catalogue's exceptions allow. An exception covers one change:
// it allows nothing if the old catalogue already had it, or if it has expired. Accept returns an
// error for each expired exception and a warning for each unused one.
func Accept(changes []Change, exceptions []catalogue.Exception, today time.Time) diag.List {
	var list diag.List
	for i := range exceptions {
		x := &exceptions[i]
		// Until is the start of the last day in UTC, and the exception is valid for all of that
		// day.
		if !x.Until.IsZero() && today.After(x.Until.AddDate(0, 0, 1)) {
			list.Add(diag.New(diag.ExceptionExpired, x.Pos,
				"the exception for %s expired on %s", x.Subject,
				x.Until.Format(time.DateOnly)).
				WithHelp("remove it, or extend the date"))
			continue
		}
		used, key := false, x.String()
		for j := range changes {
			c := &changes[j]
			if c.Rule != x.Rule || c.Subject != x.Subject {
				continue
			}
			used = true
			if !slices.Contains(c.spent, key) {
				c.Accepted = x
				continue
			}
			c.Help = "its exception belongs to an earlier change: give a new reason to allow it"
		}
		if !used {
			list.Add(diag.New(diag.ExceptionUnused, x.Pos, "no change breaks %s at %s",
				x.Rule, x.Subject).WithHelp("remove the exception"))
		}
	}
	return list
}
