//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// site is a topic and a group of the same name. It uses only Kafka's protocol, so it works on both
// kfake and Apache Kafka.
type site struct {
	*testing.T
	w     *world
	name  string
	admin *kadm.Client

	mu      sync.Mutex
	handled []*outbox.Message
}

func newSite(t *testing.T, w *world, name string, partitions int) *site {
	// Before Kafka 4, requests name topics instead of using their IDs.
	s := &site{T: t, w: w, name: name, admin: kadm.NewClient(w.connect(t,
		kgo.MaxVersions(kversion.V3_9_0()), kgo.MetadataMinAge(50*time.Millisecond)))}
	s.ensure(partitions)
	return s
}

func (s *site) ensure(partitions int) {
	s.Helper()
	check(s, s.w.ensure(s, s.name, partitions))
	eventually.True(s.T, "the leaders answer", func() bool {
		ends, err := s.admin.ListEndOffsets(s.Context(), s.name)
		return err == nil && ends.Error() == nil
	})
}

func (s *site) recreate() {
	s.Helper()
	_, err := s.admin.DeleteTopic(s.Context(), s.name)
	check(s, err)
	eventually.True(s.T, "the topic is deleted", func() bool {
		topics, err := s.admin.ListTopics(s.Context())
		return err == nil && !topics.Has(s.name)
	})
	s.ensure(1)
}

func (s *site) event(key, payload string) *outbox.Message {
	m := event(key, payload)
	m.Topic = s.name
	return m
}

// publish publishes one event for each word of payloads.
func (s *site) publish(key, payloads string) {
	s.Helper()
	var all []*outbox.Message
	for payload := range strings.FieldsSeq(payloads) {
		all = append(all, s.event(key, payload))
	}
	s.w.publish(s.T, all...)
}

// subscribe starts a subscriber that adopts all messages and fails those with the given payloads.
func (s *site) subscribe(failing ...string) *running {
	s.Helper()
	config := subscribe.Config{Adopt: func(m *outbox.Message) bool {
		m.Type, m.Version = "parcel.delivered", 1
		return true
	}}
	h := handlerFunc(func(_ context.Context, m *outbox.Message) error {
		if slices.Contains(failing, string(m.Payload)) {
			return errors.New("no stock")
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.handled = append(s.handled, m)
		return nil
	})
	return s.w.startIn(s.T, groupOf(s.name, s.name), config, h)
}

// expect waits until offset is committed and the last payload is handled. It then checks, returns
// and forgets the handled messages. It ignores their order and, like an inbox, their duplicates,
// which a stall can cause.
func (s *site) expect(offset int64, payloads string) (handled []*outbox.Message) {
	s.Helper()
	var got []string
	want, seen := strings.Fields(payloads), map[outbox.ID]bool{}
	eventually.Succeeds(s, func() error {
		committed := s.committed().At
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, m := range s.handled {
			if !seen[m.ID] {
				got, handled = append(got, string(m.Payload)), append(handled, m)
			}
			seen[m.ID] = true
		}
		s.handled = nil
		if committed != offset || len(got) < len(want) || !slices.Contains(got, want[len(want)-1]) {
			return fmt.Errorf("committed %d and handled %v, want %d and %v",
				committed, got, offset, want)
		}
		return nil
	})
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		s.Errorf("handled %v, want %v", got, want)
	}
	return handled
}

// committed returns the group's commit for partition 0, with an offset of -1 if it is unavailable.
func (s *site) committed() kadm.Offset {
	all, _ := s.admin.FetchOffsets(s.Context(), s.name)
	if c, ok := all.Lookup(s.name, 0); ok {
		return c.Offset
	}
	return kadm.Offset{At: -1}
}

// commit sets the offset of the idle group, as tools do.
func (s *site) commit(c kadm.Offset) {
	s.Helper()
	c.Topic = s.name
	eventually.Succeeds(s, func() error {
		return s.admin.CommitAllOffsets(s.Context(), s.name, kadm.Offsets{s.name: {0: c}})
	})
}

// expire deletes the records before an offset, as retention does.
func (s *site) expire(before int64) {
	s.Helper()
	deleted, err := s.admin.DeleteRecords(s.Context(),
		kadm.Offsets{s.name: {0: {Topic: s.name, At: before}}})
	check(s, errors.Join(err, deleted.Error()))
}

// transact writes one record in a Kafka transaction, which takes two offsets.
func (s *site) transact(producer *kgo.Client, payload string, end kgo.TransactionEndTry) {
	s.Helper()
	check(s, producer.BeginTransaction())
	check(s, producer.ProduceSync(s.Context(),
		&kgo.Record{Topic: s.name, Key: []byte("k"), Value: []byte(payload)}).FirstErr())
	check(s, producer.EndTransaction(s.Context(), end))
}
