//go:build servers

package pubsub_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cloud.google.com/go/iam/apiv1/iampb"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// expectFindings expects Check to report one finding for each text "SEVERITY: WORDS", in order.
func (w *world) expectFindings(s *transporttest.Service, want ...string) {
	w.Helper()
	got, err := s.Transport.Check(w.Context(), s.Topology)
	w.must(err)
	if !slices.EqualFunc(got, want, func(f transport.Finding, text string) bool {
		words, ok := strings.CutPrefix(text, f.Severity.String()+": ")
		return ok && strings.Contains(f.String(), words) && f.Fix != ""
	}) {
		w.Errorf("got the findings %q, want %q", got, want)
	}
}

func TestCreatedSubscriptionIsSafe(t *testing.T) {
	w := openEmpty(t)
	w.config.AckDeadline = time.Second // Pub/Sub would refuse this for a subscription
	s := transporttest.New(t, w.transport(), topic)
	w.expectFindings(s, "problem: does not exist", "warning: receives no events")
	w.must(s.Ensure())
	w.expectFindings(s)
	got, err := w.client.SubscriptionAdminClient.GetSubscription(t.Context(),
		&pubsubpb.GetSubscriptionRequest{Subscription: subscriptionName})
	w.must(err)
	if !got.EnableMessageOrdering || got.AckDeadlineSeconds != 10 {
		t.Errorf("got %v, want ordering and the shortest deadline", got)
	}
}

func TestEnsureAcceptsWhatAnotherReplicaHasJustCreated(t *testing.T) {
	w := open(t)
	w.refuse("Get.*", codes.NotFound, "not yet")
	w.must(w.transport().Ensure(t.Context(), topology(nil)))
}

type settings = pubsubpb.Subscription

var (
	unordered   = func(s *settings) { s.EnableMessageOrdering = false }
	filtered    = func(s *settings) { s.Filter = `attributes.kind = "a"` }
	deadLetters = func(s *settings) {
		s.DeadLetterPolicy = &pubsubpb.DeadLetterPolicy{DeadLetterTopic: topicName + ".other"}
	}
)

func TestFilterOnAnOwnSubscriptionHoldsTheTopic(t *testing.T) {
	w := openEmpty(t).provision(filtered)
	transporttest.ExpectRisk(t, w.newPublisher(), topic, "filter")
	w.config.AcceptLoss = true
	transporttest.ExpectRisk(t, w.newPublisher(), topic, "")
}

func TestUnsafeSubscriptionsAreReported(t *testing.T) {
	t.Parallel()
	day := durationpb.New(24 * time.Hour)
	for name, c := range map[string]struct {
		change  func(*settings)
		finding string
		stops   bool // a service that runs the consumer
	}{
		"unordered":    {unordered, "problem: no message ordering", true},
		"dead letters": {deadLetters, "problem: dead-letter policy", true},
		"filter":       {filtered, "problem: filter", false},
		"detached":     {func(s *settings) { s.Detached = true }, "problem: detached", true},
		"default expiry": {
			func(s *settings) { s.ExpirationPolicy = nil }, "problem: expires", false,
		},
		"expiry": {
			func(s *settings) { s.ExpirationPolicy.Ttl = day }, "problem: expires", false,
		},
		"retention": {
			func(s *settings) { s.MessageRetentionDuration = day }, "warning: after 24h", false,
		},
		"push": {
			func(s *settings) { s.PushConfig = &pubsubpb.PushConfig{PushEndpoint: "unused"} },
			"problem: pushes", true,
		},
		"transform": {
			func(s *settings) { s.MessageTransforms = []*pubsubpb.MessageTransform{{}} },
			"warning: message transform", false,
		},
		"retry backoff": {
			func(s *settings) { s.RetryPolicy = &pubsubpb.RetryPolicy{} },
			"warning: retry backoff", false,
		},
		"exactly once": {
			func(s *settings) { s.EnableExactlyOnceDelivery = true },
			"warning: exactly-once", false,
		},
		"other topic": {func(s *settings) { s.Topic += ".other" }, "problem: instead of", true},
	} {
		t.Run(name, func(t *testing.T) {
			w := openEmpty(t).provision(c.change)
			s := transporttest.New(t, w.transport(), topic)
			s.Topology.Topics = nil
			w.expectFindings(s, c.finding)
			if c.stops {
				s.ExpectRefusal(strings.TrimPrefix(c.finding, "problem: "))
				s.Topology.Consumers[0].Handler = nil
			}
			w.must(s.Ensure())
		})
	}
}

func TestExternalEventsWithoutKeysNeedNoOrdering(t *testing.T) {
	w := openEmpty(t).provision(func(s *settings) {
		unordered(s)
		filtered(s)
		deadLetters(s)
	})
	s := transporttest.New(t, w.transport(), topic)
	s.Topology.Topics = nil
	s.Formats = []inbox.Format{{Event: "object.stored@1", Topic: topic, External: true}}
	w.must(s.Ensure())
	w.expectFindings(s, "warning: filter", "warning: dead-letter policy")
	s.Formats[0].Key = []string{"body.name"}
	s.ExpectRefusal("no message ordering")
}

// grant refuses every request for which the caller lacks a permission.
func (w *world) grant(permissions ...string) {
	const consume = "pubsub.subscriptions.consume"
	needs := map[string]string{
		"Publish": "pubsub.topics.publish",
		"Pull":    consume, "Acknowledge": consume, "ModifyAckDeadline": consume,
	}
	w.server.Intercept(func(method string, request any) (any, error) {
		if r, ok := request.(*iampb.TestIamPermissionsRequest); ok {
			granted := slices.DeleteFunc(r.Permissions,
				func(p string) bool { return !slices.Contains(permissions, p) })
			return &iampb.TestIamPermissionsResponse{Permissions: granted}, nil
		}
		if !slices.Contains(permissions, needs[method]) {
			return nil, status.Error(codes.PermissionDenied, "not authorised")
		}
		return nil, nil
	})
}

func TestProvisionedTopologyNeedsOnlyLeastPrivileges(t *testing.T) {
	w := openEmpty(t).provision(func(*settings) {})
	s := transporttest.New(t, w.transport(), topic)
	w.grant()
	s.ExpectProblems("pubsub.topics.publish", "pubsub.subscriptions.consume")
	subscriber := s.Start()
	s.ExpectNotJoined(subscriber)
	w.grant("pubsub.topics.publish", "pubsub.subscriptions.consume")
	w.expectFindings(s, "warning: pubsub.topics.get", "warning: pubsub.subscriptions.get")
	s.ExpectDelivery(subscriber, event("k"))
}

func TestMissingTopologyThatMayNotBeCreatedIsRefused(t *testing.T) {
	w := openEmpty(t)
	w.refuse("Create.*", codes.PermissionDenied, "not authorised")
	transporttest.New(t, w.transport(), topic).ExpectRefusal("CreateTopic failed: PermissionDenied")
}

func TestVariablesNameTopicsAndSubscriptions(t *testing.T) {
	w := serve(t, pubsubenv.Config{})
	const theirs = "projects/media/topics/uploads"
	variables := map[string]string{
		"PUBSUB_PROJECT_ID": pubsubenv.Project, "PUBSUB_EMULATOR_HOST": w.address,
		"PUBSUB_TOPICS": topic + "=" + theirs, "PUBSUB_SUBSCRIPTIONS": "stock/" + topic + "=ours",
		"PUBSUB_ENDPOINT": "", "OUTBOXGEN_PUBSUB_ACCEPT_LOSS": "",
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	s := transporttest.New(t, outboxpubsub.TransportFromEnv(w.config), topic)
	s.ExpectDelivery(s.Start(), event("k"))
	got, err := w.client.SubscriptionAdminClient.GetSubscription(t.Context(),
		&pubsubpb.GetSubscriptionRequest{Subscription: "projects/test/subscriptions/ours"})
	w.must(err)
	if got.Topic != theirs {
		t.Errorf("the subscription receives %s, want %s", got.Topic, theirs)
	}
	if names := s.Transport.Variables(); len(names) != len(variables) {
		t.Errorf("got the variables %v", names)
	}

	for _, c := range []struct{ name, value, want string }{
		{"PUBSUB_PROJECT_ID", "", "set PUBSUB_PROJECT_ID"},
		{"PUBSUB_ENDPOINT", "https://" + secret, "PUBSUB_ENDPOINT is invalid"},
		{"PUBSUB_EMULATOR_HOST", "", "the same PUBSUB_ENDPOINT"},
		{"PUBSUB_TOPICS", secret, "PUBSUB_TOPICS is invalid"},
		{"PUBSUB_TOPICS", "misspelt=theirs", "misspelt has a name in Pub/Sub"},
		{"PUBSUB_SUBSCRIPTIONS", "stock=ours", "stock has a subscription"},
	} {
		t.Setenv(c.name, c.value)
		transporttest.New(t, outboxpubsub.TransportFromEnv(w.config), topic).ExpectRefusal(c.want)
		t.Setenv(c.name, variables[c.name])
	}
	w.config.AckDeadline = time.Hour
	transporttest.New(t, w.transport(), topic).ExpectRefusal("AckDeadline")
}
