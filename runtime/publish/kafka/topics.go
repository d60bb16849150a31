package outboxkafka

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var _ outbox.SizeLimiter = (*publisher)(nil)

// topicConfig describes a topic that must exist.
type topicConfig struct {
	name                 string
	partitions, replicas int // as in TransportConfig
	messageBytes         int // the lowest max.message.bytes of a new topic
}

func findOrCreate(
	ctx context.Context, client *kgo.Client, config topicConfig,
) (description, error) {
	found, err := describe(ctx, client, config.name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		// Another process may have been faster, and a request that timed out may still succeed.
		err := create(ctx, client, config, found.brokers)
		if err != nil && !isAny(err, []error{kerr.TopicAlreadyExists, kerr.RequestTimedOut}) {
			return found, fmt.Errorf("create topic %s: %w", config.name, err)
		}
	}
	if kerr.IsRetriable(err) { // this includes the missing topic above
		found, err = awaitTopic(ctx, client, config.name)
	}
	if err != nil {
		return found, fmt.Errorf("topic %s: %w", config.name, err)
	}
	return found, nil
}

// CheckTopic returns an error if a topic does not exist or can lose events, or if no broker answers
// before ctx ends. It checks settings only if the brokers let the user read them (DescribeConfigs).
func (p *publisher) CheckTopic(ctx context.Context, topic string) error {
	found, err := describe(ctx, p.client.Client, topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("outboxkafka: topic %s does not exist: create it", topic)
	}
	if err != nil {
		return fmt.Errorf("outboxkafka: topic %s: %w", topic, err)
	}
	problems := found.problems()
	// Only verify reports this: a service must still start on a topic that it once created.
	if fix := found.belowDefault(ctx, p.client.Client); len(problems) == 0 && fix != "" {
		return warning{fmt.Errorf("outboxkafka: topic %s is less durable than the cluster's "+
			"default: %s", topic, fix)}
	}
	return problem(topic, problems)
}

// belowDefault returns the fix if the topic is less durable than the cluster's default.
func (d description) belowDefault(ctx context.Context, client *kgo.Client) (fix string) {
	if d.replicas < 3 && d.settings[minInSync] == "1" {
		if least, _ := defaultsOf(ctx, client, d.brokers); least.inSync > 1 {
			return fmt.Sprintf("give it %d replicas and set min.insync.replicas to %d",
				max(least.replicas, least.inSync), least.inSync)
		}
	}
	return ""
}

// MaxPayload implements outbox.SizeLimiter using the lower of the topic's and the client's limits.
// A larger payload may still fit after compression.
func (p *publisher) MaxPayload(ctx context.Context, topic string) (int, error) {
	found, err := describe(ctx, p.client.Client, topic)
	if err != nil {
		return 0, fmt.Errorf("outboxkafka: topic %s: %w", topic, err)
	}
	limit := int(batchLimit(p.client.Client)(topic))
	if n, known := messageLimit(found.settings); known {
		limit = min(limit, n)
	}
	return max(1, limit-outbox.MaxEnvelopeBytes), nil
}

// Names of topic settings.
const (
	cleanupPolicy   = "cleanup.policy"
	minInSync       = "min.insync.replicas"
	uncleanElection = "unclean.leader.election.enable"
	retentionBytes  = "retention.bytes"
	retentionTime   = "retention.ms"
	maxMessageBytes = "max.message.bytes"
)

// description is what brokers say of a topic.
type description struct {
	brokers              []int32 // IDs of the live ones
	partitions, replicas int
	authorised           int32             // the user's rights, as a bit set
	settings             map[string]string // empty if the user may not read them
}

// locate describes a topic without its settings. If the topic is missing, it returns
// kerr.UnknownTopicOrPartition and the brokers.
func locate(ctx context.Context, client *kgo.Client, name string) (d description, err error) {
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, topic)
	request.IncludeTopicAuthorizedOperations = true
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return d, err
	}
	for _, b := range answer.Brokers {
		d.brokers = append(d.brokers, b.NodeID)
	}
	for _, t := range answer.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return d, err
		}
		d.partitions, d.authorised = len(t.Partitions), t.AuthorizedOperations
		for i, p := range t.Partitions {
			if i == 0 || len(p.Replicas) < d.replicas {
				d.replicas = len(p.Replicas)
			}
		}
	}
	return d, nil
}

// describe is like locate, but includes the settings.
func describe(ctx context.Context, client *kgo.Client, name string) (description, error) {
	d, err := locate(ctx, client, name)
	if err != nil {
		return d, err
	}
	configs, err := configsOf(ctx, client, kmsg.ConfigResourceTypeTopic, name)
	d.settings = map[string]string{}
	for _, c := range configs {
		d.settings[c.Name] = *c.Value
	}
	return d, err
}

// undisclosed are the responses of brokers that do not let this user read settings.
var undisclosed = []error{
	kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.UnsupportedVersion,
	kerr.InvalidRequest, kerr.PolicyViolation,
}

// configsOf returns the settings of a topic or broker that have a value. It returns none if the
// brokers do not disclose them.
func configsOf(
	ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string,
) (all []kmsg.DescribeConfigsResponseResourceConfig, err error) {
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kind, name
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = append(request.Resources, resource)
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		if lacks(ctx, client, kmsg.DescribeConfigs, 0) {
			return nil, nil
		}
		return nil, err
	}
	for _, r := range answer.Resources {
		if err := brokerError(r.ErrorCode, r.ErrorMessage); err != nil && !isAny(err, undisclosed) {
			return nil, err
		}
		for _, c := range r.Configs {
			if c.Value != nil {
				all = append(all, c)
			}
		}
	}
	return all, nil
}

// lacks reports whether the client or the brokers are known not to support a version of a request.
// The client does not export its errors for these cases.
func lacks(ctx context.Context, client *kgo.Client, key kmsg.Key, version int16) bool {
	missingIn := func(v *kversion.Versions) bool {
		highest, ok := v.LookupMaxKeyVersion(int16(key))
		return !ok || highest < version
	}
	if own := client.OptValue(kgo.MaxVersions).(*kversion.Versions); own != nil && missingIn(own) {
		return true
	}
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "outboxgen", "1"
	answer, err := request.RequestWith(ctx, client)
	return err == nil && answer.ErrorCode == 0 &&
		missingIn(kversion.FromApiVersionsResponse(answer))
}

// problems lists the settings that can lose events, each with its fix.
func (d description) problems() (all []string) {
	all = d.compaction()
	if n, err := strconv.Atoi(d.settings[minInSync]); err == nil && n < 2 && d.replicas > 2 {
		all = append(all, "an event stored on one broker counts as published, and is lost if that "+
			"broker fails: set min.insync.replicas to 2")
	}
	if d.settings[uncleanElection] == "true" {
		all = append(all, "an out-of-date replica can become the leader and lose "+
			"messages: set unclean.leader.election.enable to false")
	}
	if n, err := strconv.ParseInt(d.settings[retentionBytes], 10, 64); err == nil && n >= 0 {
		all = append(all, "when full, it deletes the oldest messages even if unhandled: set "+
			"retention.bytes to -1")
	}
	return all
}

// problem returns an error for what is wrong with a topic, or nil.
func problem(topic string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("outboxkafka: topic %s: %s", topic, strings.Join(problems, "; "))
}
