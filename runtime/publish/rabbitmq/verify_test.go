package outboxrabbitmq

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// Delayed retries need RabbitMQ 4.3, which is newer than the test servers, so the API is a mock.
func TestRedeliverySettingsAreCheckedAsArgumentsAndPolicies(t *testing.T) {
	for _, c := range []struct {
		key   string
		value any
		safe  bool
	}{
		{"delayed-retry-type", "failed", false}, {"delayed-retry-type", "disabled", true},
		{"consumer-timeout", 60_000, false}, {"consumer-timeout", 3_600_000, true},
	} {
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(amqp.Table{
				"arguments":                   argumentsOf(queueConfig{}),
				"effective_policy_definition": amqp.Table{c.key: c.value},
			})
		}))
		t.Cleanup(api.Close)
		server := Server{
			URLs: []string{"amqp://" + api.Listener.Addr().String()}, ManagementURL: api.URL,
		}
		_, err := newSubscriber(server, struct{ inbox.Handler }{}, subscriberConfig{
			Queue: queueConfig{Name: "q", Arguments: amqp.Table{"x-" + c.key: c.value}},
		})
		for _, err := range []error{err, server.checkPolicies(t.Context(), "q", 20*time.Minute)} {
			if c.safe != (err == nil) || err != nil && !strings.Contains(err.Error(), c.key) {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	}
}
