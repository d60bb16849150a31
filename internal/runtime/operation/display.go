package operation

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// JobType returns the type with the given name and version, or nil.
func JobType(store *parts.Store, name string) *jobs.Type {
	for _, t := range jobs.TypesOf(store) {
		if t.String() == name {
			return t
		}
	}
	return nil
}

// ArgsOf describes the arguments of a type of job, which may be nil.
func ArgsOf(t *jobs.Type) scrub.Source {
	if t == nil {
		return scrub.Source{}
	}
	return scrub.Source{
		Value: t.Args, Public: t.PublicArgs, PersonalResult: t.Result != nil,
	}
}

// ResultOf describes its result. Generated code gives the struct only if it has personal data.
// Without the struct, only the paths that the type lists as public are shown.
func ResultOf(t *jobs.Type) scrub.Schema {
	if t.Result == nil {
		return scrub.Schema{Value: scrub.Open{}, Public: t.PublicResult}
	}
	return scrub.Schema{Value: t.Result, Public: t.PublicResult}
}

// MessageError returns the stored error of an event or message, masked unless it has been cleaned.
func MessageError(typeName, text string, reveal bool) string {
	return scrub.Shown(text, scrub.Event(typeName, nil), reveal)
}

// searchTerm matches the start of a term. Values are not quoted, so it may run to the end.
var searchTerm = regexp.MustCompile(`\b(keys?|error)=`)

// MaskSelection hides the search terms that older releases wrote to the audit log.
func MaskSelection(text string) string {
	at := searchTerm.FindStringIndex(text)
	if at == nil {
		return text
	}
	name, value, _ := strings.Cut(text[at[0]:], "=")
	masked := text[:at[0]] + name + "=" + scrub.Hidden
	if rest, found := strings.CutPrefix(value, scrub.Hidden); found {
		return masked + MaskSelection(rest)
	}
	return masked
}

// IsControl reports whether r can control a terminal, break a line or reorder the text around it.
func IsControl(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Escape writes control characters other than newline and tab as JSON escapes, so that they are
// visible and JSON keeps its meaning. It also replaces invalid UTF-8.
func Escape(text string) string {
	var out strings.Builder
	for _, r := range text {
		if r != '\n' && r != '\t' && IsControl(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// Shorten cuts text after n characters.
func Shorten(text string, n int) string {
	if r := []rune(text); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return text
}

// Age formats a duration in one unit, such as 90s or 3d.
func Age(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%dd", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", max(0, d/time.Second))
}

// HasUnknownVersion reports whether the release that last tried d did not handle d's version.
func HasUnknownVersion(d *inboxstore.DeadMessage) bool {
	return strings.HasPrefix(d.Error, inbox.ErrUnknownVersion.Error()) ||
		strings.HasPrefix(d.Error, inbox.ErrUnknownEvent.Error())
}

// IsReplaying reports whether d's replay has been requested or is under way.
func IsReplaying(d *inboxstore.DeadMessage) bool {
	return d.Replaying || d.Replays > 0 && received.ParseReplay(d.Error).Resumes()
}

// FailureOf describes a job's stored failure. The code and status of a declared error come from the
// catalogue, so they are public. The error's detail, and any other failure, may be personal.
func FailureOf(t *jobs.Type, failure []byte) scrub.Schema {
	var problem struct {
		Code   string
		Status int
	}
	if json.Unmarshal(failure, &problem) != nil || !slices.Contains(t.Answers, problem.Code) {
		return scrub.Schema{}
	}
	return scrub.Schema{Public: []string{"type", "title", "status", "code"}}
}
