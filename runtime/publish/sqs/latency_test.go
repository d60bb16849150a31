package outboxsqs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// slowQueue is a FIFO queue in memory, with a round-trip time. As on AWS, a receive returns a
// group's messages up to the first that is in flight, and only the latest handle is valid.
type slowQueue struct {
	roundTrip time.Duration
	mu        sync.Mutex
	messages  []*slowMessage
	byHandle  map[string]*slowMessage
	sent      int
}

type slowMessage struct {
	id, group, body, handle string
	hidden                  time.Time
	receives                int
	deleted                 bool
}

func (q *slowQueue) add(key string, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sent++
	const body = `{"specversion":"1.0","type":"a@1","source":"s",
		"id":"%d","partitionkey":%q,"data":%d}`
	q.messages = append(q.messages,
		&slowMessage{id: strconv.Itoa(q.sent), group: key, body: fmt.Sprintf(body, q.sent, key, n)})
}

func (q *slowQueue) receive(limit, seconds int) (out []any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.messages = slices.DeleteFunc(q.messages, func(m *slowMessage) bool { return m.deleted })
	locked, now := map[string]bool{}, time.Now()
	for _, m := range q.messages {
		if now.Before(m.hidden) || locked[m.group] {
			locked[m.group] = true
			continue
		}
		delete(q.byHandle, m.handle)
		m.receives++
		m.hidden = now.Add(time.Duration(seconds) * time.Second)
		m.handle = fmt.Sprint(m.id, "/", m.receives)
		q.byHandle[m.handle] = m
		if out = append(out, map[string]any{
			"MessageId": m.id, "Body": m.body, "ReceiptHandle": m.handle,
			"Attributes": map[string]string{
				"MessageGroupId": m.group, "ApproximateReceiveCount": strconv.Itoa(m.receives)},
		}); len(out) == limit {
			break
		}
	}
	return out
}

func (q *slowQueue) Do(r *http.Request) (*http.Response, error) {
	var in struct {
		MaxNumberOfMessages, VisibilityTimeout, WaitTimeSeconds int
		Entries                                                 []struct {
			Id, ReceiptHandle string
			VisibilityTimeout int
		}
	}
	_ = json.NewDecoder(r.Body).Decode(&in)
	time.Sleep(q.roundTrip / 2)
	action := strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "AmazonSQS.")
	var messages, succeeded, failed []any
	for i := 0; action == "ReceiveMessage" && i <= 20*in.WaitTimeSeconds; i++ {
		if messages = q.receive(in.MaxNumberOfMessages, in.VisibilityTimeout); messages != nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	q.mu.Lock()
	for _, e := range in.Entries {
		m := q.byHandle[e.ReceiptHandle]
		if m == nil || time.Now().After(m.hidden) {
			failed = append(failed, map[string]any{"Id": e.Id, "Code": "ReceiptHandleIsInvalid"})
			continue
		}
		succeeded = append(succeeded, map[string]any{"Id": e.Id})
		m.deleted, m.hidden = action == "DeleteMessageBatch", time.Time{}
		if e.VisibilityTimeout > 0 {
			m.hidden = time.Now().Add(time.Duration(e.VisibilityTimeout) * time.Second)
		}
	}
	q.mu.Unlock()
	time.Sleep(q.roundTrip / 2)
	body, _ := json.Marshal(map[string]any{
		"QueueUrl":   "http://127.0.0.1/q.fifo",
		"Attributes": map[string]string{"FifoQueue": "true"},
		"Messages":   messages, "Successful": succeeded, "Failed": failed,
	})
	return &http.Response{StatusCode: 200, Header: http.Header{},
		Body: io.NopCloser(bytes.NewReader(body))}, nil
}

type keyHandler func(*outbox.Message) error

func (h keyHandler) Handle(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeApplied, h(m)
}

// runOnSlowQueue runs a replica with the scaffold's settings. It opens no connection.
func runOnSlowQueue(t *testing.T, client aws.HTTPClient, h keyHandler) (stop func()) {
	config := SubscriberConfig{queue: queueConfig{Name: "q.fifo"},
		VisibilityTimeout: 10 * time.Second}
	config.shared.Logger = slog.New(slog.DiscardHandler)
	s, err := newSubscriber(Account{SQS: sqs.New(sqs.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("http://127.0.0.1"), HTTPClient: client,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy"}, nil
		}),
	})}, h, config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// healthyRate returns the events/s of healthy keys, while others fail with ten events each.
func healthyRate(t *testing.T, roundTrip time.Duration, failingKeys int) (rate int64) {
	synctest.Test(t, func(t *testing.T) {
		q := &slowQueue{roundTrip: roundTrip, byHandle: map[string]*slowMessage{}}
		for n := range 10 * failingKeys {
			q.add(fmt.Sprint("failing ", n/10), n)
		}
		var applied atomic.Int64
		runOnSlowQueue(t, q, func(m *outbox.Message) error {
			if strings.HasPrefix(m.Key, "failing") {
				return errors.New("no stock")
			}
			applied.Add(1)
			return nil
		})
		time.Sleep(20 * time.Second)
		for n := range 10_000 {
			q.add(fmt.Sprint("healthy ", n%50), n)
		}
		time.Sleep(20 * time.Second)
		rate = applied.Load() / 20
	})
	return rate
}

func TestFailingKeysLeaveRoomForTheOthers(t *testing.T) {
	const roundTrip = 30 * time.Millisecond
	normal := healthyRate(t, roundTrip, 0)
	for _, keys := range []int{90, 100} {
		if got := healthyRate(t, roundTrip, keys); got < normal/2 {
			t.Errorf("with %d failing keys the others get %d events/s, and otherwise %d",
				keys, got, normal)
		}
	}
}
