package operate

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
)

// filterFlag defines a flag that narrows a selection. It rejects empty and conflicting values,
// because ignoring one would select rows that the operator did not mean.
func (c *call) filterFlag(name, usage string, set func(string) error) {
	var previous string
	c.flags.Func(name, usage, func(text string) error {
		switch {
		case text == "", name != "key" && strings.TrimSpace(text) == "": // a key may be blank
			return errors.New("a filter must not be empty")
		case previous != "" && previous != text:
			return errors.New("a filter takes only one value")
		}
		previous = text
		return set(text)
	})
}

func (c *call) textFilter(value *string, name, usage string) {
	c.filterFlag(name, usage, func(text string) error { *value = text; return nil })
}

func (c *call) ageFilter(value *time.Duration, name, usage string) {
	c.filterFlag(name, usage+" (90m, 36h, 7d)",
		func(text string) (err error) { *value, err = operation.ParseAge(text); return err })
}

// checkValues reports a flag that took the next flag as its value. In --reason $WHY --key=a, an
// unset variable would otherwise remove the filter.
func (c *call) checkValues() (err error) {
	c.flags.Visit(func(f *flag.Flag) {
		name, _, _ := strings.Cut(f.Value.String(), "=")
		if strings.HasPrefix(name, "-") && c.flags.Lookup(strings.TrimLeft(name, "-")) != nil {
			err = fmt.Errorf("%s: --%s needs a value before %s", c.command.name, f.Name, name)
		}
	})
	return err
}
