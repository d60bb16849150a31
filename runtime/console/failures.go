package console

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// gap stands for the parts of a pattern that differ between errors, as in logs.Pattern.
const gap = "…"

var controls = regexp.MustCompile(`\p{Cc}+`)

// patternOf returns the text that similar errors have in common, or "" if there is no error. A
// pattern appears in addresses, so it is made from the error that is shown without a reveal. It has
// no line breaks or surrounding spaces, because a form would change those.
func patternOf(publicError string) string {
	if publicError == "" {
		return ""
	}
	pattern := controls.ReplaceAllString(logs.Pattern(publicError), gap)
	return cmp.Or(strings.TrimSpace(pattern), gap)
}

// fixedParts returns the texts that every stored error of a pattern contains, in their order.
func fixedParts(pattern string) []string {
	if pattern == scrub.Hidden { // the errors are masked, and can be any text
		return nil
	}
	return slices.DeleteFunc(strings.Split(pattern, gap), func(s string) bool { return s == "" })
}

type failuresView struct {
	Groups []*failureGroup // largest first
	Cut    bool
}

// failureGroup counts the rows of one list, owner, type and state that have similar errors.
type failureGroup struct {
	Page          string // the address of its list
	Rows          amount
	First, Latest record
}

func (r *request) failures() error {
	v, err := r.await("groups", r.groupFailures)
	if err != nil {
		return err
	}
	if v != nil {
		r.noteShown("", len(v.Groups))
	}
	return r.render("failures", "Failures", v)
}

func (r *request) groupFailures(ctx context.Context) (*failuresView, error) {
	v := &failuresView{}
	for _, l := range r.Lists() {
		states := []jobs.State{""}
		switch l.Name {
		case "delayed", "published":
			continue
		case "jobs":
			states = []jobs.State{operation.StateRetrying, jobs.StateDead}
		}

		for _, state := range states {
			groups, isCut, err := r.groupList(ctx, l, state)
			if err != nil {
				return nil, err
			}
			v.Groups, v.Cut = append(v.Groups, groups...), v.Cut || isCut
		}
	}

	slices.SortStableFunc(v.Groups, func(a, b *failureGroup) int { return b.Rows.N - a.Rows.N })
	return v, nil
}

// groupList groups the failed rows of a list. Unless the user has asked for all rows, it stops at
// countLimit.
func (r *request) groupList(
	ctx context.Context, l *list, state jobs.State,
) (groups []*failureGroup, isCut bool, _ error) {
	type identity struct{ owner, typeName, pattern string }
	known, examined := map[identity]*failureGroup{}, 0

	s := selection{State: state}
	err := r.visit(ctx, l, s, window{limit: scanSize}, func(row record) bool {
		examined++
		if examined > countLimit && !r.form.Has("all") {
			isCut = true
			return false
		}
		id := identity{row.Group, row.Type, patternOf(row.publicError)}
		if id.pattern == "" {
			return true
		}

		if known[id] == nil {
			page := address(l.Name, nil, strings.ToLower(l.Group), id.owner, "type", id.typeName,
				"state", string(state), "like", id.pattern)
			known[id] = &failureGroup{Page: page, First: row, Latest: row}
			groups = append(groups, known[id])
		}
		known[id].add(row)
		return true
	})

	for _, g := range groups {
		g.Rows.AtLeast = isCut
	}
	return groups, isCut, err
}

// add compares the rows' times, because a replayed job keeps its place in the list.
func (g *failureGroup) add(row record) {
	g.Rows.N++
	if row.At.Before(g.First.At) {
		g.First = row
	}
	if !row.At.Before(g.Latest.At) {
		g.Latest = row
	}
}
