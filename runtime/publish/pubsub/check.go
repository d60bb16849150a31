package outboxpubsub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cloud.google.com/go/iam/apiv1/iampb"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Check implements transport.Transport. It reads the settings of topics and subscriptions if it
// has the role Viewer, and otherwise warns that it could not.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	p, err := t.projectFor(topology)
	if err != nil {
		return nil, err
	}
	var r report.Report
	r.About("", "").Error(p.checkNames(topology))
	for _, topic := range topology.Topics {
		p.checkTopic(ctx, r.About("", topic), topic)
	}
	for _, c := range topology.Consumers {
		for _, s := range p.subscriptionsOf(topology, c) {
			found := p.checkSubscription(ctx, r.About(c.Name, s.topic), s, c.Handler != nil)
			if kept := replayable(found); kept > 0 {
				alone := transport.Topology{Consumers: []transport.Consumer{c}}
				r.CompareRetention(alone, s.topic, kept)
			}
		}
	}
	return r.Result()
}

func (p *project) checkTopic(ctx context.Context, about report.Subject, topic string) {
	name := p.topicName(topic)
	found, err := p.getTopic(ctx, topic)
	switch {
	case isMissing(err):
		about.Problem(name+" does not exist", "create it, or run setup")
		return
	case isDenied(err):
		about.Warning("Pub/Sub discards its events if it has no subscription, which was not "+
			"checked", "grant pubsub.topics.get on "+name)
	case err != nil:
		about.Error(setupError(name, err))
		return
	case errors.Is(p.findSubscription(ctx, topic, requestTimeout), errNoSubscription):
		about.Warning("it has no subscription, so its events stay pending",
			"start a consumer, or create a subscription")
	}
	checkTransforms(about, name, found.GetMessageTransforms())
	p.checkPermission(ctx, about, name, "pubsub.topics.publish")
}

// checkSubscription returns the subscription's settings, or nil if it could not read them.
func (p *project) checkSubscription(
	ctx context.Context, about report.Subject, s subscription, isReadHere bool,
) *pubsubpb.Subscription {
	found, err := p.getSubscription(ctx, s.name)
	switch {
	case isMissing(err):
		about.Warning("it receives no events until "+s.name+" exists", "create it, or run setup")
		return nil
	case isDenied(err):
		about.Warning("the subscription's settings were not checked",
			"grant pubsub.subscriptions.get on "+s.name)
	case err != nil:
		about.Error(setupError(s.name, err))
		return nil
	default:
		for _, f := range p.faultsOf(s, found) {
			about.Problem(s.name+": "+f.message, f.fix)
		}
		if !p.config.AcceptLoss {
			checkLosses(about, s, found)
		}
		checkTransforms(about, s.name, found.MessageTransforms)
		checkDelays(about, s, found)
	}
	if isReadHere {
		p.checkPermission(ctx, about, s.name, "pubsub.subscriptions.consume")
	}
	return found
}

// replayable returns how long a seek can bring back the subscription's acknowledged messages.
func replayable(found *pubsubpb.Subscription) time.Duration {
	kept := found.GetTopicMessageRetentionDuration().AsDuration()
	if found.GetRetainAckedMessages() {
		kept = max(kept, found.MessageRetentionDuration.AsDuration())
	}
	return kept
}

func checkTransforms(about report.Subject, name string, transforms []*pubsubpb.MessageTransform) {
	isEnabled := func(t *pubsubpb.MessageTransform) bool { return !t.Disabled }
	if slices.ContainsFunc(transforms, isEnabled) {
		about.Warning(name+" has a message transform, which can change or discard events",
			"disable the transform, unless it passes these events on unchanged")
	}
}

// checkDelays reports settings that make keys wait for longer than necessary.
func checkDelays(about report.Subject, s subscription, found *pubsubpb.Subscription) {
	if found.RetryPolicy != nil {
		about.Warning(s.name+" has a retry backoff, which delays keys after each deploy or pause",
			"set its retry policy to retry immediately")
	}
	if found.EnableExactlyOnceDelivery {
		about.Warning(s.name+" has exactly-once delivery, which refuses late acknowledgements",
			"turn it off, since the inbox drops duplicates")
	}
}

// checkPermission asks Pub/Sub whether the caller has a permission. Emulators cannot tell.
func (p *project) checkPermission(
	ctx context.Context, about report.Subject, resource, permission string,
) {
	granted, err := call(ctx, "TestIamPermissions", p.client().TopicAdminClient.TestIamPermissions,
		&iampb.TestIamPermissionsRequest{Resource: resource, Permissions: []string{permission}})
	switch {
	case hasCode(err, codes.Unimplemented):
	case err != nil && !isDenied(err):
		about.Error(setupError(resource, err))
	case !slices.Contains(granted.GetPermissions(), permission):
		about.Problem("the service lacks the permission "+permission, "grant it on "+resource)
	}
}

// fault is a setting with which a subscriber cannot keep the guarantees.
type fault struct{ message, fix string }

func (p *project) faultsOf(s subscription, found *pubsubpb.Subscription) (faults []fault) {
	add := func(applies bool, message, fix string) {
		if applies {
			faults = append(faults, fault{message, fix})
		}
	}
	const replace = "drain it, delete it and run setup"
	add(!isSameTopic(found.Topic, p.topicName(s.topic)),
		"it receives "+found.Topic+" instead of "+p.topicName(s.topic), replace)
	add(found.Detached, "it is detached from its topic", "delete it and run setup")
	add(found.GetPushConfig().GetPushEndpoint() != "" ||
		found.GetBigqueryConfig().GetTable() != "" ||
		found.GetCloudStorageConfig().GetBucket() != "" ||
		found.GetBigtableConfig().GetTable() != "",
		"it pushes or exports its messages", "make it a pull subscription")
	add(!found.EnableMessageOrdering && !s.isKeyless,
		"it has no message ordering, so the events of a key can overtake each other", replace)
	add(found.DeadLetterPolicy != nil && !s.isKeyless,
		"its dead-letter policy removes failing events and those behind them",
		"remove the policy, and set the consumer's max_attempts")
	return faults
}

// checkLosses reports settings that can lose events, but with which a subscriber can run.
func checkLosses(about report.Subject, s subscription, found *pubsubpb.Subscription) {
	// Without a policy, a subscription expires after 31 days.
	if found.ExpirationPolicy == nil || found.ExpirationPolicy.Ttl.AsDuration() > 0 {
		about.Problem(s.name+" expires, with its messages, if its consumer stays stopped or paused",
			"set its expiration period to never")
	}
	kept := max(found.MessageRetentionDuration.AsDuration(),
		found.TopicMessageRetentionDuration.AsDuration())
	if kept > 0 && kept < retention {
		about.Warning(fmt.Sprintf("%s deletes unhandled messages after %v", s.name, kept),
			"set its message retention to 7 days or more")
	}
	filtered := about.Problem
	if s.isExternal { // the consumer may want only some of another system's messages
		filtered = about.Warning
	}
	if found.Filter != "" {
		filtered(s.name+" discards the events that do not match its filter",
			"replace it with a subscription without a filter")
	}
	if found.DeadLetterPolicy != nil && s.isKeyless {
		about.Warning(s.name+" has a dead-letter policy, which removes failing events",
			"remove the policy, and set the consumer's max_attempts")
	}
}

// isSameTopic compares two topics' names. If only one of them gives its project by number, the
// projects cannot be compared.
func isSameTopic(a, b string) bool {
	projectA, idA, _ := strings.Cut(strings.TrimPrefix(a, "projects/"), "/")
	projectB, idB, _ := strings.Cut(strings.TrimPrefix(b, "projects/"), "/")
	isNumber := func(s string) bool { return strings.Trim(s, "0123456789") == "" }
	return idA == idB && (projectA == projectB || isNumber(projectA) != isNumber(projectB))
}
