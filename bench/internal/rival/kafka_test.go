package rival_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestKafkasClientSendsTheRecordsOfTheRelay(t *testing.T) {
	t.Parallel()
	const n = 100
	want := recorded(t, n, func(brokers kgo.Opt) (time.Duration, error) {
		relay := rival.ToKafka{}
		return rival.DrainToKafka(relay, t.Context(), backlog(t, relay, n), n, brokers)
	})
	got := recorded(t, n, func(brokers kgo.Opt) (time.Duration, error) {
		return rival.ProduceTo(t.Context(), brokers, rival.Uniform(n).Orders(), 0)
	})
	if !slices.Equal(got, want) {
		t.Errorf("the client sent\n%s\nwant\n%s", got[0], want[0])
	}
}

// recorded returns the records that publish sends, in the order of their payloads, without the ids
// and the times.
func recorded(
	t *testing.T, n int, publish func(kgo.Opt) (time.Duration, error),
) (all []string) {
	t.Helper()
	_, err := rival.OnKafka(t.Context(), n, func(brokers kgo.Opt) (time.Duration, error) {
		took, err := publish(brokers)
		reader, e := kgo.NewClient(brokers, kgo.ConsumeTopics(rival.Order{}.EventType().Topic))
		if err = errors.Join(err, e); err != nil {
			return 0, err
		}
		defer reader.Close()
		for len(all) < n {
			for _, r := range reader.PollFetches(t.Context()).Records() {
				all = append(all, text(r))
			}
		}
		return took, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return all
}

func text(r *kgo.Record) string {
	var headers []string
	for _, h := range r.Headers {
		if h.Key == "ce_id" || h.Key == "ce_time" {
			h.Value = bytes.Repeat([]byte("x"), min(len(h.Value), 20))
		}
		headers = append(headers, fmt.Sprintf("%s: %s", h.Key, h.Value))
	}
	slices.Sort(headers)
	return fmt.Sprintf("%s, key %s of partition %d, %s", r.Value, r.Key, r.Partition, headers)
}
