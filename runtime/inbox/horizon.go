package inbox

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
)

var errForgotten = errors.New("the message is older than the inbox's retention and may have " +
	"been applied already; check that, then replay or discard it")

const (
	shortestPurge = time.Hour   // operators cannot purge younger records
	clockSlack    = time.Second // by which the broker's clock may be ahead of the database's
)

// ContextWithPublishTime returns a context that tells Handler.Handle when the broker received the
// message. If the inbox has forgotten events that it handled after that time, it parks the message
// rather than risk applying it again. Subscribers call it.
//
// The event's own time would not do: a delayed event is old when it first arrives.
func ContextWithPublishTime(ctx context.Context, t time.Time) context.Context {
	info := delivery.From(ctx)
	info.Published = t
	return delivery.With(ctx, info)
}

// horizonReading is a cached result of Store.ReadHorizon.
type horizonReading struct {
	at, handledAt time.Time
	readable      bool
}

// isOld returns the delivery's publish time, and whether its record could have been deleted.
func (i *engine) isOld(ctx context.Context) (time.Time, bool) {
	t := delivery.From(ctx).Published
	return t, !t.IsZero() &&
		time.Since(t) > min(shortestPurge, cmp.Or(i.config.Retention, shortestPurge))
}

// refreshHorizon has its own transaction, which a missing privilege would abort.
func (i *engine) refreshHorizon(ctx context.Context) error {
	last := i.horizon.Load()
	isRecent := last != nil && time.Since(last.at) < consumerstore.UpkeepInterval
	if _, old := i.isOld(ctx); !old || isRecent {
		return nil
	}
	now := horizonReading{at: time.Now()}
	err := dbcall.InBriefTx(ctx, i.store, func(tx any) error {
		r, err := i.store.ReadHorizon(ctx, tx,
			consumerstore.ReadHorizonParams{Consumer: i.consumer})
		now.handledAt, now.readable = r.HandledAt, err == nil
		return err
	})
	if err != nil && !handlertx.IsDenied(err) {
		return err
	}
	i.horizon.Store(&now)
	return nil
}

// checkHorizon returns errForgotten if the delivery's record may have been deleted. It follows the
// claim, because the horizon advances before each deletion.
func (i *engine) checkHorizon(ctx context.Context, tx any) error {
	published, old := i.isOld(ctx)
	last := i.horizon.Load()
	if !old || last == nil || !last.readable {
		return nil
	}
	handledAt := last.handledAt // recent enough for an operator's purge
	if retention := i.config.Retention; retention > 0 && time.Since(published) > retention {
		r, err := i.store.ReadHorizon(ctx, tx,
			consumerstore.ReadHorizonParams{Consumer: i.consumer})
		if err != nil {
			return err
		}
		handledAt = r.HandledAt
	}
	if published.Before(handledAt.Add(clockSlack)) {
		return errForgotten
	}
	return nil
}

// checkHorizonAlone is checkHorizon for a delivery without a transaction.
func (i *engine) checkHorizonAlone(ctx context.Context) error {
	if _, old := i.isOld(ctx); !old {
		return nil
	}
	if err := i.refreshHorizon(ctx); err != nil {
		return err
	}
	return dbcall.InBriefTx(ctx, i.store, func(tx any) error { return i.checkHorizon(ctx, tx) })
}
