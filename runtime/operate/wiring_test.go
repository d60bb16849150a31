package operate_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	outboxwebhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
)

type declaringStore struct{ *outboxtest.MemStore }

func (declaringStore) DeclaredHandlers() (s binding.Set) {
	s.AddConsumer("stock", "Stock", false, nil)
	s.AddConsumer("mailer", "Mailer", false, nil)
	return s
}

// checkedSubscriber ends at once, and has a finding.
type checkedSubscriber struct{ finding error }

func (checkedSubscriber) Run(context.Context) error          { return nil }
func (s checkedSubscriber) CheckOrder(context.Context) error { return s.finding }

func runWired(t *testing.T, finding error, args ...string) (code int, output string) {
	return runEntry(t, nil, "stock", checkedSubscriber{finding}, args...)
}

func runEntry(
	t *testing.T, monitor *health.Monitor, name string, s operate.Subscriber, args ...string,
) (code int, output string) {
	var out strings.Builder
	c := operate.Config{
		Store: declaringStore{outboxtest.NewMemStore(1)}, Health: monitor,
		Consumers: map[string]func(context.Context) (operate.Subscriber, error){
			name: func(context.Context) (operate.Subscriber, error) { return s, nil },
		},
	}
	c.Relay.Logger = slog.New(slog.NewTextHandler(&out, nil))
	code = operate.Run(t.Context(), c, operate.Process{Args: args, Stdout: &out, Stderr: &out})
	return code, out.String()
}

func TestProgramWiredByHandIsWarnedOfAMissingConsumer(t *testing.T) {
	for _, command := range []string{"verify", "consume"} {
		code, out := runWired(t, nil, command)
		if code != operate.ExitOK || !strings.Contains(out, "consumer mailer is not in") ||
			strings.Contains(out, "stock") {
			t.Errorf("%s: got exit code %d and:\n%s", command, code, out)
		}
	}
}

type lossyQueue struct{ error }

func (lossyQueue) Warning() bool { return false }

func TestStrictVerifyFailsOnASubscriberThatCanLoseEvents(t *testing.T) {
	finding := fmt.Errorf("queue: %w", lossyQueue{errors.New("it has a length limit")})
	code, out := runWired(t, errors.Join(errors.New("unordered"), finding), "verify", "--strict")
	if code != operate.ExitProblems {
		t.Errorf("got exit code %d and:\n%s", code, out)
	}
}

type stockInbox struct{ inbox.Handler }

func (stockInbox) Consumer() string { return "stock" }

// briefServer hides its receiver, as a webhook scaffold does, and stops it at once.
type briefServer struct{ receiver *outboxwebhook.Receiver }

func (s briefServer) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return s.receiver.Run(ctx)
}

func TestSharedWebhookReceiverIsWarnedOnlyOfConsumersThatItLacks(t *testing.T) {
	receiver, err := outboxwebhook.NewReceiver(outboxwebhook.ReceiverConfig{
		Secrets: []string{"whsec_" + strings.Repeat("abcd", 11)},
	}, stockInbox{})
	if err != nil {
		t.Fatal(err)
	}
	for command, warns := range map[string]bool{"verify": false, "consume": true} {
		code, out := runEntry(t, nil, "webhook", briefServer{receiver}, command)
		if code != operate.ExitOK || strings.Contains(out, "consumer mailer is not in") != warns ||
			strings.Contains(out, "consumer stock") {
			t.Errorf("%s: got exit code %d and:\n%s", command, code, out)
		}
	}
}

type topicSubscriber chan struct{}

func (s topicSubscriber) Joined() <-chan struct{} { return s }

type topicSubscribers []topicSubscriber

func (topicSubscribers) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

func TestSliceOfSubscribersIsReadyOnceAllHaveJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var monitor health.Monitor
		all := topicSubscribers{make(topicSubscriber), make(topicSubscriber)}
		ended := make(chan struct{})
		t.Cleanup(func() { <-ended })
		go func() {
			defer close(ended)
			runEntry(t, &monitor, "stock", all, "consume")
		}()
		for i, want := range []int{http.StatusServiceUnavailable, http.StatusOK} {
			close(all[i])
			synctest.Wait()
			got := httptest.NewRecorder()
			monitor.Readiness(outboxtest.NewMemStore(1)).
				ServeHTTP(got, httptest.NewRequest(http.MethodGet, "/readyz", nil))
			if got.Code != want {
				t.Errorf("after %d of 2 joined: got %d %s, want %d", i+1, got.Code, got.Body, want)
			}
		}
	})
}
