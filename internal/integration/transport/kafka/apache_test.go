//go:build servers

package servertest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func apacheSite(t *testing.T, c *apachekafka.Cluster, partitions int) *site {
	s := newSite(t, &world{addresses: c.Addresses()}, "outboxgen-"+rand.Text(), partitions)
	t.Cleanup(func() { _, _ = c.Admin.DeleteTopics(context.Background(), s.name, s.name+"-copy") })
	return s
}

// stopsBroker matches the conformance tests that need a broker of their own.
var stopsBroker = regexp.MustCompile(`outage|is_down|restart`)

func onApache(t *testing.T) venue {
	c, v := apachekafka.Shared(t), venue{}
	v.stop = func() { t.Fatal("this test stops the broker; add it to stopsBroker") }
	if stopsBroker.MatchString(t.Name()) {
		c = apachekafka.New(t, 1)
		v.stop, v.restart = c.Stop, func() { check(t, c.Restart(t.Context())) }
	}
	s := apacheSite(t, c, 4)
	s.w.log.client = s.w.connect(t, kgo.ConsumeTopics(s.name))
	v.w, v.topic, v.group, v.unsettled = s.w, s.name, s.name, s.unsettled
	return v
}

// unsettled counts the records that the group's commits do not cover.
func (s *site) unsettled(ctx context.Context) (n int, err error) {
	ends, err := s.admin.ListEndOffsets(ctx, s.name)
	commits, commitsErr := s.admin.FetchOffsets(ctx, s.name)
	if errors.Is(commitsErr, kerr.GroupIDNotFound) {
		commitsErr = nil
	}
	if err := errors.Join(err, ends.Error(), commitsErr); err != nil {
		return 0, err
	}
	total, log := 0, &s.w.log
	ends.Each(func(end kadm.ListedOffset) { total += int(end.Offset) })
	log.mu.Lock()
	defer log.mu.Unlock()
	for len(log.records) < total && ctx.Err() == nil {
		log.records = append(log.records, log.client.PollFetches(ctx).Records()...)
	}
	for _, r := range log.records {
		if c, _ := commits.Lookup(s.name, r.Partition); !handledBy(c.At, c.Metadata)(r) {
			n++
		}
	}
	return n, ctx.Err()
}

func TestServersPublisher(t *testing.T) { conformOn(t, onApache) }

func TestServersSubscriber(t *testing.T) { testSubscriberOn(t, onApache) }

func TestServersSubscriberWithBrokerAssignments(t *testing.T) {
	testSubscriberOn(t, onApache, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
}

func TestServersOffsets(t *testing.T) {
	for name, test := range offsetCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(apacheSite(t, apachekafka.Shared(t), 1))
		})
	}
}

func TestServersUnusualBrokerSettings(t *testing.T) {
	c := apachekafka.New(t, 1, "offset.metadata.max.bytes=256",
		"unclean.leader.election.enable=true", "log.retention.bytes=1000000",
		"log.cleanup.policy=compact")
	s := apacheSite(t, c, 1)
	check(t, s.w.publisher(t).CheckTopic(t.Context(), s.name))
	s.refusedMetadata()
}

func TestServersKilledLeaderPreservesEventsAndOrder(t *testing.T) {
	const keys, each = 20, 60
	c := apachekafka.New(t, 3)
	s := apacheSite(t, c, 6)
	l := &ledger{
		applied: map[outbox.ID]bool{}, handling: map[outbox.ID]bool{}, next: map[string]int{},
	}
	for range 2 {
		s.w.startIn(t, groupOf(s.name, s.name), subscribe.Config{}, l)
	}
	p := s.w.publisher(t)
	var killing sync.WaitGroup
	for i := range each {
		if i == each/2 {
			eventually.True(t, "some are applied", func() bool { return l.count() > 0 })
			topics, err := c.Admin.ListTopics(t.Context(), s.name)
			check(t, err)
			killing.Go(func() { c.Kill(int(topics[s.name].Partitions[0].Leader)) })
		}
		var batch []*outbox.Message
		for key := range keys {
			batch = append(batch, s.event(strconv.Itoa(key), strconv.Itoa(i)))
		}
		eventually.True(t, fmt.Sprint("batch ", i, " is published"), func() bool {
			errs := p.PublishBatch(t.Context(), batch)
			if slices.ContainsFunc(errs, func(err error) bool {
				return err != nil && !errors.Is(err, outbox.ErrUnreachable)
			}) {
				t.Errorf("the outage was charged to events: %v", errs)
			}
			return errors.Join(errs...) == nil
		})
	}
	killing.Wait()
	l.calmDown()
	eventually.True(t, "all are applied", func() bool { return l.count() == keys*each })
	if len(l.faults) > 0 {
		t.Errorf("events were applied out of order: %q", l.faults)
	}

	t.Run("a topic created meanwhile has three replicas", func(t *testing.T) {
		name := apacheSite(t, c, 1).name
		over := s.w.transport(outboxkafka.TransportConfig{Partitions: 1, Replicas: 3})
		check(t, transporttest.EnsureTopics(t.Context(), over, name))
		check(t, transporttest.CheckTopics(t.Context(), over, name))
	})
}
