package pubsubenv

import (
	"cmp"
	"container/list"
	"context"
	"strconv"
	"sync"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// backlogs holds the messages of all subscriptions. It delivers them by the rules that Google
// documents for Pull: only one batch of a key is outstanding, and the redelivery of a message
// repeats the key's later messages, even acknowledged ones. It ignores filters and policies.
type backlogs struct {
	mu     sync.Mutex
	byName map[string]*backlog
	lastID int
}

// backlog holds the messages of one subscription.
type backlog struct {
	topic     string
	isOrdered bool
	deadline  time.Duration
	lanes     list.List // of *lane, oldest first
	byKey     map[string]*lane
	byAckID   map[string]*entry
	size      int
	changed   chan struct{} // has an element if a waiting pull may find messages
}

// lane holds the messages of one ordering key, or one message that is not ordered. Its first entry
// is never acknowledged.
type lane struct {
	key     string
	entries []*entry
	element *list.Element
}

type entry struct {
	message        *pubsubpb.PubsubMessage
	lane           *lane
	ackID          string // of its last delivery; earlier ones have no effect
	deadline       time.Time
	isAcknowledged bool
}

// Backlog returns the number of messages that a subscription may still deliver. The argument is
// its full name. Backlog does not work with Config.PlainDelivery.
func (s *Server) Backlog(subscription string) int {
	s.backlogs.mu.Lock()
	defer s.backlogs.mu.Unlock()
	if b := s.backlogs.byName[subscription]; b != nil {
		return b.size
	}
	return 0
}

// follow applies an administrative request that pstest has carried out.
func (all *backlogs) follow(request any) {
	all.mu.Lock()
	defer all.mu.Unlock()
	switch r := request.(type) {
	case *pubsubpb.Subscription:
		all.byName[r.Name] = &backlog{
			topic: r.Topic, isOrdered: r.EnableMessageOrdering,
			deadline: time.Duration(cmp.Or(r.AckDeadlineSeconds, 10)) * time.Second,
			byKey:    map[string]*lane{}, byAckID: map[string]*entry{},
			changed: make(chan struct{}, 1),
		}
	case *pubsubpb.DeleteSubscriptionRequest:
		delete(all.byName, r.Subscription)
	}
}

// deliver carries out a request that concerns messages.
func (s *Server) deliver(ctx context.Context, request any) (any, error) {
	switch r := request.(type) {
	case *pubsubpb.PublishRequest:
		_, err := s.fake.GServer.GetTopic(ctx, &pubsubpb.GetTopicRequest{Topic: r.Topic})
		if err != nil {
			return nil, err
		}
		return s.backlogs.publish(r), nil
	case *pubsubpb.AcknowledgeRequest:
		return &emptypb.Empty{}, s.backlogs.answer(r.Subscription, r.AckIds, (*backlog).acknowledge)
	case *pubsubpb.ModifyAckDeadlineRequest:
		return &emptypb.Empty{}, s.backlogs.answer(r.Subscription, r.AckIds,
			func(_ *backlog, e *entry) {
				e.deadline = time.Now().Add(time.Duration(r.AckDeadlineSeconds) * time.Second)
			})
	}
	return s.backlogs.pull(ctx, request.(*pubsubpb.PullRequest))
}

func (all *backlogs) publish(r *pubsubpb.PublishRequest) *pubsubpb.PublishResponse {
	all.mu.Lock()
	defer all.mu.Unlock()
	response := &pubsubpb.PublishResponse{}
	for _, m := range r.Messages {
		m.MessageId, m.PublishTime = all.newID(), timestamppb.Now()
		response.MessageIds = append(response.MessageIds, m.MessageId)
		for _, b := range all.byName {
			if b.topic == r.Topic {
				b.add(m)
			}
		}
	}
	return response
}

func (all *backlogs) newID() string {
	all.lastID++
	return strconv.Itoa(all.lastID)
}

func (b *backlog) add(m *pubsubpb.PubsubMessage) {
	l := b.byKey[m.OrderingKey]
	if l == nil {
		l = &lane{key: m.OrderingKey}
		l.element = b.lanes.PushBack(l)
	}
	if b.isOrdered && l.key != "" {
		b.byKey[l.key] = l
	}
	l.entries = append(l.entries, &entry{message: m, lane: l})
	b.size++
	b.wake()
}

func (b *backlog) wake() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

func (all *backlogs) answer(name string, ackIDs []string, apply func(*backlog, *entry)) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := all.byName[name]
	if b == nil {
		return status.Error(codes.NotFound, "no such subscription")
	}
	for _, id := range ackIDs {
		if e := b.byAckID[id]; e != nil {
			apply(b, e)
		}
	}
	b.wake()
	return nil
}

func (b *backlog) acknowledge(e *entry) {
	e.isAcknowledged = true
	delete(b.byAckID, e.ackID)
	l := e.lane
	for len(l.entries) > 0 && l.entries[0].isAcknowledged {
		l.entries[0], l.entries = nil, l.entries[1:]
		b.size--
	}
	if len(l.entries) == 0 {
		b.lanes.Remove(l.element)
		delete(b.byKey, l.key)
	}
}

// pullWait is how long a pull waits for messages. The service waits much longer.
const pullWait = 200 * time.Millisecond

func (all *backlogs) pull(ctx context.Context, r *pubsubpb.PullRequest) (any, error) {
	for timeout := time.After(pullWait); ; {
		messages, b := all.take(r)
		if b == nil {
			return nil, status.Error(codes.NotFound, "no such subscription")
		}
		//lint:ignore SA1019 The service still honours the field.
		if len(messages) > 0 || r.ReturnImmediately {
			return &pubsubpb.PullResponse{ReceivedMessages: messages}, nil
		}
		select {
		case <-b.changed:
		case <-timeout:
			return &pubsubpb.PullResponse{}, nil
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
}

// take leases the messages of the keys that have no outstanding batch.
func (all *backlogs) take(r *pubsubpb.PullRequest) (taken []*pubsubpb.ReceivedMessage, b *backlog) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if b = all.byName[r.Subscription]; b == nil {
		return nil, nil
	}
	now, size := time.Now(), 0
	for element := b.lanes.Front(); element != nil; element = element.Next() {
		l := element.Value.(*lane)
		if l.entries[0].deadline.After(now) {
			continue
		}
		for _, e := range l.entries {
			if e.ackID == "" {
				break
			}
			delete(b.byAckID, e.ackID)
			*e = entry{message: e.message, lane: l}
		}
		for _, e := range l.entries {
			size += proto.Size(e.message)
			if len(taken) == min(int(r.MaxMessages), 1000) || size > maxBytes && len(taken) > 0 {
				b.wake() // for another waiting pull
				return taken, b
			}
			e.ackID, e.deadline = all.newID(), now.Add(b.deadline)
			b.byAckID[e.ackID] = e
			taken = append(taken, &pubsubpb.ReceivedMessage{AckId: e.ackID, Message: e.message})
		}
	}
	return taken, b
}
