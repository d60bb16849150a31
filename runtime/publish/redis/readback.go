package outboxredis

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// An entry's id has the time, so no other entry takes a lost one's place. But Redis gives a stream
// no identity, and does not record what it has trimmed. A position therefore has the origin of its
// stream, as last seen before the entry was added.

// origin is stored as a position's Log.
type origin struct {
	identity string // the value of identityKey, which a new or emptied server lacks
	run      string // the server's run_id; a server loses no entry without a restart or a failover
	added    uint64 // the number of entries that the stream had been given
}

const logPrefix = "redis "

func (o origin) String() string {
	return fmt.Sprint(logPrefix, o.identity, " ", o.run, " ", o.added)
}

func parseOrigin(log string) (o origin, isOurs bool) {
	text, isOurs := strings.CutPrefix(log, logPrefix)
	o.identity, text, _ = strings.Cut(text, " ")
	o.run, text, _ = strings.Cut(text, " ")
	o.added, _ = strconv.ParseUint(text, 10, 64)
	return o, isOurs
}

// entryID is an entry's time and sequence number. An empty or invalid text gives the lowest.
type entryID [2]uint64

func parseID(text string) (id entryID) {
	milliseconds, sequence, _ := strings.Cut(text, "-")
	id[0], _ = strconv.ParseUint(milliseconds, 10, 64)
	id[1], _ = strconv.ParseUint(sequence, 10, 64)
	return id
}

func (id entryID) String() string { return fmt.Sprint(id[0], "-", id[1]) }

func (id entryID) isAfter(other entryID) bool { return slices.Compare(id[:], other[:]) > 0 }

func identityKey(stream string) string { return subject{stream: stream}.key(":identity") }

// identify gives a stream's server an identity unless it has one. Errors are ignored: without the
// key, a new server is taken for one that has lost its data.
func (s *server) identify(ctx context.Context, stream string) (identity string) {
	identity, _ = s.call(ctx, func(c *client) (string, error) {
		c.SetNX(ctx, identityKey(stream), rand.Text(), 0)
		return c.Get(ctx, identityKey(stream)).Result()
	})
	return identity
}

// Connections implements outbox.PositionReader.
func (p *publisher) Connections(string) uint64 { return 1 + p.server.dials.Load() }

// confirmed is a stream's name in a command. go-redis encodes it once it has chosen a connection,
// and before it writes anything, which is the only point at which a publish can see a new one.
type confirmed struct {
	ctx    context.Context
	stream string
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (c confirmed) MarshalBinary() ([]byte, error) {
	return []byte(c.stream), outbox.ConfirmPositions(c.ctx, nil)
}

// logOf returns the Log for a topic's next entries.
func (p *publisher) logOf(topic string) string {
	known, _ := p.origins.Load(topic)
	o, _ := known.(origin)
	return o.String()
}

// located is the result of locateScript.
type located struct {
	Found                    map[string]bool
	Identity                 string
	Added, Length            uint64 `json:",string"`
	First, Last, LastDeleted string

	run string
}

// ReadBack implements outbox.PositionReader.
func (p *publisher) ReadBack(
	ctx context.Context, topic string, at []outbox.BrokerPosition,
) []error {
	var ids []any
	for _, position := range at {
		ids = append(ids, entryID{position.Offset, position.Index}.String())
	}
	stream, err := p.server.locate(ctx, topic, ids)
	if isDenial(err) {
		err = fmt.Errorf("%w: %w", outbox.ErrReadDenied, err)
	} else if err != nil && !isRefusal(err) {
		err = outbox.Unreachable(markCredentials(fmt.Errorf("read back the last event: %w", err)))
	}
	if err != nil {
		return slices.Repeat([]error{err}, len(at))
	}

	if stream.Identity == "" {
		stream.Identity = p.server.identify(ctx, topic)
	}
	p.origins.Store(topic, origin{stream.Identity, stream.run, stream.Added})

	errs := make([]error, len(at))
	for n, position := range at {
		if from, isOurs := parseOrigin(position.Log); isOurs {
			errs[n] = stream.judge(entryID{position.Offset, position.Index}, from)
		}
	}

	// Entries from before a restart look lost if their stream has since been deleted.
	if slices.Contains(errs, outbox.ErrTopicReplaced) {
		for n, err := range errs {
			if err != nil {
				errs[n] = outbox.ErrTopicReplaced
			}
		}
	}
	return errs
}

// isDenial tells a missing right or command from other refusals, which may pass.
func isDenial(err error) bool {
	return errors.As(err, new(refusal)) ||
		hasReply(err, "NOPERM", "ERR The user executing", "ERR ACL failure")
}

// locate looks for entries on a stream's primary.
func (s *server) locate(ctx context.Context, stream string, ids []any) (located, error) {
	return s.call(ctx, func(c *client) (result located, _ error) {
		primary, err := c.primaryOf(ctx, stream)
		if err != nil {
			return result, err
		}
		keys, args := []string{stream, identityKey(stream)}, append([]any{""}, ids...)
		pipeline := primary.Pipeline()
		script := locateScript.Eval(ctx, pipeline, keys, args...)
		info := pipeline.InfoMap(ctx, "server", "replication")
		if _, err := pipeline.Exec(ctx); err != nil && !isRefusal(err) {
			return result, err
		}

		if info.Item("Replication", "role") == "slave" { // which may be behind
			return result, errors.New("the server is a replica")
		}
		result.run = info.Item("Server", "run_id") // "" if the server does not tell
		text, err := script.Text()
		return result, cmp.Or(err, json.Unmarshal([]byte(text), &result))
	})
}

// judge returns the result of ReadBack for one entry.
func (s located) judge(id entryID, from origin) error {
	hasOlderEntry := s.Length > 0 && id.isAfter(parseID(s.First))
	wasReached := !id.isAfter(parseID(s.Last))
	// Had the entry been trimmed, it and all those before it would count as removed.
	isTrimmed := wasReached && !hasOlderEntry && s.Added-s.Length > from.added
	isDeleted := !id.isAfter(parseID(s.LastDeleted))

	switch {
	case from.identity != "" && s.Identity != "" && from.identity != s.Identity:
		return outbox.ErrTopicReplaced // even if the entry is there, earlier ones are not
	case s.Found[id.String()], isTrimmed, isDeleted:
		return nil
	case from.run == s.run && !hasOlderEntry:
		return outbox.ErrTopicReplaced
	}
	return outbox.ErrPositionLost
}
