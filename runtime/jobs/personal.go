package jobs

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
)

func init() {
	scrub.Constant(expiredText, dyingText[:len(dyingText)-len(": ")], errTxEnded.Error(),
		errTxTooLong.Error(), errNoResult.Error(), errGoexit.Error(), ErrCancelled.Error(),
		jobrows.DeathFailedText,
		ErrLeaseLost.Error(), ErrShutdown.Error())
	scrub.Reserve(errors.New(expiredText), errors.New(dyingText),
		errors.New(jobrows.DeathFailedText))
}

func sourceOf(t *Type, args []byte) scrub.Source {
	return scrub.Source{Value: t.Args, Public: t.PublicArgs, Data: args}
}

// cleanError returns err without the personal data of a job's arguments and cursor, and of
// everything that its handler produced.
func cleanError(ctx context.Context, t *Type, job Info, args []byte, err error) error {
	if err == nil {
		return nil
	}
	return scrub.Error(ctx, err, sourceOf(t, args), scrub.Source{Data: []byte(job.Cursor)})
}

// appendError adds a cleaned error to a job's stored error. The result is masked for operators if
// either part would be.
func appendError(t *Type, args []byte, stored, separator string, err error) string {
	source := sourceOf(t, args)
	source.PersonalResult = t.Result != nil
	addition := scrub.Marked(err, source)
	text := scrub.Unmarked(stored) + separator + scrub.Unmarked(addition)
	masked := func(part string) bool { return scrub.Shown(part, source, false) == scrub.Hidden }
	if masked(stored) || masked(addition) {
		return text
	}
	return scrub.Marked(scrub.Safe(errors.New(text)), source)
}

// note tells a running handler's scope about a job that it enqueues.
func (d *draft) note(ctx context.Context) {
	if t := d.spec.Type; scrub.IsPersonal(t.Args) {
		scrub.Note(ctx, sourceOf(t, d.job.Payload))
	}
}

// keptForWindowOnly reports whether the job has personal arguments, and will be kept after it is
// done only to exclude duplicates. A job with a subject needs its arguments, because erasure finds
// its result, cursor and headers by them.
func (d *draft) keptForWindowOnly() bool {
	t := d.spec.Type
	return t.UniquePeriod > 0 && d.job.Retention == 0 && !t.HasSubject &&
		sourceOf(t, nil).MayBePersonal()
}
