package outboxnats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// untilDenied calls f and classifies its error. It cancels f if the server denies a request to
// manage JetStream, which would otherwise time out and look like an outage.
func untilDenied(ctx context.Context, conn *nats.Conn, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*maxLatency)
	defer cancel()
	before, result := conn.LastError(), make(chan error, 1)
	go func() { result <- f(ctx) }()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case err := <-result:
			return setupError(err)
		case <-tick:
		}
		if err := conn.LastError(); err != before && deniesManagement(err) {
			cancel()
			<-result
			return fmt.Errorf("outboxnats: %w; allow the user that subject", err)
		}
	}
}

// deniesManagement ignores the requests of running subscribers, which share the connection.
func deniesManagement(err error) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && !strings.Contains(err.Error(), ".MSG.") &&
		(strings.Contains(err.Error(), ".API.") || strings.Contains(err.Error(), `to "_INBOX`))
}

// probe returns an error unless the user may publish to one of the server's own subjects. It sends
// an invalid request without a reply subject, which has no effect.
func probe(ctx context.Context, conn *nats.Conn, subject string) error {
	ctx, cancel := context.WithTimeout(ctx, maxLatency)
	defer cancel()
	for {
		before := conn.LastError()
		err := cmp.Or(conn.Publish(subject, []byte("{")), conn.FlushWithContext(ctx))
		switch last := conn.LastError(); {
		case err != nil:
			return outbox.Unreachable(fmt.Errorf("outboxnats: %w", err))
		case last == before || last == nil:
			return nil
		case strings.Contains(last.Error(), strconv.Quote(subject)):
			return fmt.Errorf("outboxnats: %w; allow the user that subject", last)
		} // another error may have replaced the denial
	}
}

// awaitJoin reports whether the replica could exchange heartbeats and pull before ctx ended. A
// standby pulls nothing, so it has to probe.
func (s *OrderedSubscriber) awaitJoin(ctx context.Context) bool {
	select {
	case <-s.heard.Done():
	case <-ctx.Done():
	}
	denied := func(p *source) bool { return probe(ctx, s.conn, p.pullSubject()) != nil }
	for ; ctx.Err() == nil; waits.Sleep(ctx, time.Second) {
		if !slices.ContainsFunc(s.partitions, denied) {
			return true
		}
	}
	return false
}

const userInfoSubject = "$SYS.REQ.USER.INFO"

// permission lists the subjects that a user may publish to.
type permission struct{ Allow, Deny []string }

func (p permission) allows(subject string) bool {
	matches := func(pattern string) bool { return covers(pattern, subject) }
	return (len(p.Allow) == 0 || slices.ContainsFunc(p.Allow, matches)) &&
		!slices.ContainsFunc(p.Deny, matches)
}

// publishPermission asks the server, because a probe of a topic would reach its subscribers.
func publishPermission(ctx context.Context, conn *nats.Conn) (permission, error) {
	if err := probe(ctx, conn, userInfoSubject); err != nil {
		return permission{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var info struct {
		Data struct{ Permissions struct{ Publish permission } }
	}
	reply, err := conn.RequestWithContext(ctx, userInfoSubject, nil)
	if errors.Is(err, nats.ErrNoResponders) { // servers before 2.10 lack this API
		return permission{}, nil
	} else if err == nil {
		err = json.Unmarshal(reply.Data, &info)
	}
	return info.Data.Permissions.Publish, err
}
