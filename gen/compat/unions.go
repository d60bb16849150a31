package compat

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// compareUnion compares the variants of a union. Readers of an open union preserve unknown
// variants.
func (c *comparer) compareUnion(o owner, at []string, old, next lock.Type) {
	at = below(at, "union")
	if old.Union.Tag != next.Union.Tag {
		c.addViolation(diag.UnionSameTag, wire|Source, below(at, "tag"), o.name,
			fmt.Sprintf("the tag of %s is %s", o.name, was(old.Union.Tag, next.Union.Tag)), o.help)
	}
	retagged := retagged(old.Union.Of, next.Union.Of)
	for _, value := range keys(old.Union.Of, next.Union.Of) {
		subject := o.name + "." + value
		before, wasThere := old.Union.Of[value]
		now, isThere := next.Union.Of[value]
		// Without a tag, readers select a struct variant by its members. Even an open union may
		// then read an unknown struct as one of its other structs.
		byMembers := old.Union.Tag == "" && strings.HasPrefix(value, "object ")
		switch {
		case wasThere && isThere && before != now && hasValue(next.Union.Of, before):
			c.addViolation(diag.UnionSameTagValue, wire|Source, below(at, "of", value), subject,
				fmt.Sprintf("%s is %s", subject, was(before, now)), o.help)
		case wasThere && isThere:
			for _, v := range c.compareShapes(parseShape(before), parseShape(now)) {
				c.addViolation(v.rule, v.breaks, below(at, "of", value), subject,
					fmt.Sprintf("%s is %s", subject, was(before, now)), o.help)
			}
		case wasThere && retagged[before] != "":
			c.addViolation(diag.UnionSameTagValue, wire, at, subject, fmt.Sprintf(
				"%s is tagged as %s, but was %s", before, retagged[before], value), o.help)
		case wasThere:
			c.reportRemovedVariant(at, subject, next.Open && !byMembers)
			c.last().reserved = slices.Contains(next.Reserved, value)
		case retagged[now] != "": // It is reported under its old value.
		case old.Open && byMembers:
			c.addViolation(diag.UnionVariantAdded, OldReaders, at, subject, fmt.Sprintf(
				"new variant %s has no tag: deployed readers may select another", now), o.help)
		case old.Open:
			c.addCompatible(at, subject,
				fmt.Sprintf("new variant %s, which old readers preserve", subject))
		default:
			c.addViolation(diag.UnionVariantAdded, OldReaders, at, subject, fmt.Sprintf(
				"new variant %s of a closed union: deployed readers reject it", subject), o.help)
		}
	}
}

func hasValue(names map[string]string, value string) bool {
	return slices.Contains(slices.Collect(maps.Values(names)), value)
}

func (c *comparer) reportRemovedVariant(at []string, subject string, open bool) {
	whom, why := NewReaders|Source, "which stored events may have"
	if open {
		whom, why = Source, "which readers still preserve"
	}
	c.addViolation(diag.UnionVariantNoDelete, whom, at, subject,
		fmt.Sprintf("removes the variant %s, %s", subject, why), "keep it, and stop writing it")
}

// retagged returns the new tag value of each variant whose tag value has changed, by type name.
func retagged(old, next map[string]string) map[string]string {
	values := map[string]string{}
	for value, name := range next {
		if _, ok := old[value]; !ok {
			values[name] = value
		}
	}
	moved := map[string]string{}
	for value, name := range old {
		if _, ok := next[value]; !ok && values[name] != "" {
			moved[name] = values[name]
		}
	}
	return moved
}
