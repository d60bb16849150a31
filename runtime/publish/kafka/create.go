package outboxkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// usualMessageBytes is Apache Kafka's default for max.message.bytes.
const usualMessageBytes = 1_048_588

var refusedSetting = []error{kerr.PolicyViolation, kerr.InvalidConfig}

// create creates a topic with durable settings, leaving out those that the cluster's policy
// forbids, except for a required size limit. The caller must check the result.
func create(ctx context.Context, client *kgo.Client, config topicConfig, brokers []int32) error {
	least, err := defaultsOf(ctx, client, brokers)
	if err != nil {
		return err
	}
	if least == (topicDefaults{}) {
		if least, err = probeDefaults(ctx, client, config); err != nil {
			return err
		}
	}
	config.replicas = cmp.Or(config.replicas,
		max(min(3, len(brokers)), least.replicas, least.inSync))
	inSync := min(config.replicas, max(1, min(2, config.replicas-1), least.inSync))
	settings := map[string]string{
		cleanupPolicy: "delete", minInSync: strconv.Itoa(inSync),
		uncleanElection: "false", retentionBytes: "-1",
	}
	if config.messageBytes > least.messageBytes {
		// If the cluster's default is unknown, do not go below the usual one.
		limit := max(config.messageBytes, cmp.Or(least.messageBytes, usualMessageBytes))
		settings[maxMessageBytes] = strconv.Itoa(limit)
	}
	for {
		answer, err := sendCreate(ctx, client, createRequest(config, settings))
		if !isAny(err, refusedSetting) || !dropForbidden(settings, answer.ErrorMessage) {
			return err
		}
	}
}

// dropForbidden removes the setting most likely to have caused a refusal. It reports false if the
// refusal is about something else.
func dropForbidden(settings map[string]string, reason *string) bool {
	mentioned := func(word string) bool {
		return reason != nil && strings.Contains(strings.ToLower(*reason), word)
	}
	suspects := slices.DeleteFunc(
		[]string{uncleanElection, retentionBytes, minInSync, cleanupPolicy},
		func(name string) bool { return !mentioned(name) })
	callersChoices := []string{"replica", "partition", "name", retentionTime, maxMessageBytes}
	if len(suspects) == 0 && !slices.ContainsFunc(callersChoices, mentioned) {
		suspects = []string{uncleanElection, retentionBytes}
	}
	for _, name := range suspects {
		if _, ok := settings[name]; ok {
			delete(settings, name)
			return true
		}
	}
	return false
}

func createRequest(config topicConfig, settings map[string]string) *kmsg.CreateTopicsRequest {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions = config.name, int32(config.partitions)
	t.ReplicationFactor = int16(cmp.Or(config.replicas, -1))
	set := func(name, value string) {
		t.Configs = append(t.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		set(name, settings[name])
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, t)
	return request
}

func sendCreate(
	ctx context.Context, client *kgo.Client, request *kmsg.CreateTopicsRequest,
) (topic kmsg.CreateTopicsResponseTopic, err error) {
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return topic, err
	}
	if len(answer.Topics) == 0 {
		return topic, errors.New("the broker's response omits the topic")
	}
	topic = answer.Topics[0]
	return topic, brokerError(topic.ErrorCode, topic.ErrorMessage)
}

// topicDefaults holds a cluster's defaults for new topics. A field is zero if it is unknown.
type topicDefaults struct{ replicas, inSync, messageBytes int }

// defaultsOf reads a cluster's defaults from one of its brokers. Metadata lists only live brokers,
// so their number understates the cluster's size during a restart.
func defaultsOf(ctx context.Context, client *kgo.Client, brokers []int32) (topicDefaults, error) {
	if len(brokers) == 0 {
		return topicDefaults{}, kerr.BrokerNotAvailable
	}
	configs, err := configsOf(ctx, client, kmsg.ConfigResourceTypeBroker, fmt.Sprint(brokers[0]))
	if err != nil || len(configs) == 0 {
		return topicDefaults{}, ctx.Err() // hosted services refuse this request in many ways
	}
	set, messageBytes := map[string]int{}, 0
	for _, c := range configs {
		if c.Name == "message.max.bytes" {
			messageBytes, _ = strconv.Atoi(*c.Value)
		}
		if c.Source != kmsg.ConfigSourceDefaultConfig {
			set[c.Name], _ = strconv.Atoi(*c.Value)
		}
	}
	return topicDefaults{
		replicas: max(1, set["default.replication.factor"],
			min(3, set["offsets.topic.replication.factor"])),
		inSync: set[minInSync], messageBytes: messageBytes,
	}, nil
}

// probeDefaults finds the defaults with a dry run, for users who may not read broker settings. It
// fails only if too few brokers are available; the real request reports other errors.
func probeDefaults(
	ctx context.Context, client *kgo.Client, config topicConfig,
) (topicDefaults, error) {
	const sinceVersion = 5 // Kafka 2.4, whose response first includes the defaults
	if lacks(ctx, client, kmsg.CreateTopics, sinceVersion) {
		return topicDefaults{}, nil
	}
	request := createRequest(config, nil)
	request.ValidateOnly = true
	answer, err := sendCreate(ctx, client, request)
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		return topicDefaults{}, err
	}
	found := topicDefaults{replicas: int(answer.ReplicationFactor)}
	for _, c := range answer.Configs {
		switch {
		case c.Value == nil:
		case c.Name == minInSync:
			found.inSync, _ = strconv.Atoi(*c.Value)
		case c.Name == maxMessageBytes:
			found.messageBytes, _ = strconv.Atoi(*c.Value)
		}
	}
	return found, nil
}

// propagationTimeout is how long brokers may take to learn of a new topic.
const propagationTimeout = 30 * time.Second

// awaitTopic describes a topic that has just been created.
func awaitTopic(ctx context.Context, client *kgo.Client, name string) (description, error) {
	deadline := time.Now().Add(propagationTimeout)
	for {
		found, err := describe(ctx, client, name)
		if !kerr.IsRetriable(err) || time.Now().After(deadline) {
			return found, err
		}
		if !waits.Sleep(ctx, 100*time.Millisecond) {
			return found, fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}
