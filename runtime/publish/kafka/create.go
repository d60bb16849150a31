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
)

// create creates a topic with durable settings, leaving out those that the cluster's policy
// forbids. The caller must check the result.
func create(ctx context.Context, client *kgo.Client, config TopicConfig, brokers []int32) error {
	least, err := defaultsOf(ctx, client, brokers)
	if err != nil {
		return err
	}
	if least == (replication{}) {
		if least, err = probeDefaults(ctx, client, config); err != nil {
			return err
		}
	}
	config.Replicas = cmp.Or(config.Replicas,
		max(min(3, len(brokers)), least.replicas, least.inSync))
	inSync := min(config.Replicas, max(1, min(2, config.Replicas-1), least.inSync))
	settings := map[string]string{
		cleanupPolicy: "delete", minInSync: strconv.Itoa(inSync),
		uncleanElection: "false", retentionBytes: "-1",
	}
	for {
		answer, err := sendCreate(ctx, client, createRequest(config, settings))
		if !isAny(err, []error{kerr.PolicyViolation, kerr.InvalidConfig}) ||
			!dropForbidden(settings, answer.ErrorMessage) {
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
	callersChoices := []string{"replica", "partition", "name", retentionTime}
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

func createRequest(config TopicConfig, settings map[string]string) *kmsg.CreateTopicsRequest {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions = config.Name, int32(config.Partitions)
	t.ReplicationFactor = int16(cmp.Or(config.Replicas, -1))
	set := func(name, value string) {
		t.Configs = append(t.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		set(name, settings[name])
	}
	if config.Retention > 0 {
		set(retentionTime, strconv.FormatInt(config.Retention.Milliseconds(), 10))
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

// replication is a cluster's default for new topics. It is zero if unknown.
type replication struct{ replicas, inSync int }

// defaultsOf reads a cluster's defaults from one of its brokers. Metadata lists only live brokers,
// so their number understates the cluster's size during a restart.
func defaultsOf(ctx context.Context, client *kgo.Client, brokers []int32) (replication, error) {
	if len(brokers) == 0 {
		return replication{}, kerr.BrokerNotAvailable
	}
	configs, err := configsOf(ctx, client, kmsg.ConfigResourceTypeBroker, fmt.Sprint(brokers[0]))
	if err != nil || len(configs) == 0 {
		return replication{}, ctx.Err() // hosted services refuse this request in many ways
	}
	set := map[string]int{}
	for _, c := range configs {
		if c.Source != kmsg.ConfigSourceDefaultConfig {
			set[c.Name], _ = strconv.Atoi(*c.Value)
		}
	}
	return replication{
		replicas: max(1, set["default.replication.factor"],
			min(3, set["offsets.topic.replication.factor"])),
		inSync: set[minInSync],
	}, nil
}

// probeDefaults finds the defaults with a dry run, for users who may not read broker settings. It
// fails only if too few brokers are available; the real request reports other errors.
func probeDefaults(
	ctx context.Context, client *kgo.Client, config TopicConfig,
) (replication, error) {
	const sinceVersion = 5 // Kafka 2.4, whose response first includes the defaults
	if lacks(ctx, client, kmsg.CreateTopics, sinceVersion) {
		return replication{}, nil
	}
	request := createRequest(config, nil)
	request.ValidateOnly = true
	answer, err := sendCreate(ctx, client, request)
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		return replication{}, err
	}
	found := replication{replicas: int(answer.ReplicationFactor)}
	for _, c := range answer.Configs {
		if c.Name == minInSync && c.Value != nil {
			found.inSync, _ = strconv.Atoi(*c.Value)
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
		select {
		case <-ctx.Done():
			return found, fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
