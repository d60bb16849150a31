package outboxkafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Check implements transport.Transport. It asks the brokers for the user's rights on each topic and
// group. It skips the rights of consumers that run elsewhere, which may connect as another user.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	client, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var r report.Report
	needs, relay := map[string][]right{}, write
	if group := t.sweeperGroup(topology); group != "" {
		needs[topology.HeartbeatTopic], relay = nil, read
		checkGroup(ctx, client, r.About("", ""), group)
	} else if len(topology.Topics) > 0 {
		checkEventHubs(client, r.About("", ""))
	}
	for _, topic := range topology.Topics {
		needs[topic] = []right{relay}
	}
	for _, c := range topology.Consumers {
		if c.Handler == nil {
			continue
		}
		checkGroup(ctx, client, r.About(c.Name, ""), topology.Group(c))
		for _, topic := range c.AllTopics() {
			needs[topic] = slices.Compact(append(needs[topic], read))
		}
	}
	limits := t.recordLimits(topology)
	for _, topic := range slices.Sorted(maps.Keys(needs)) {
		settings := t.checkTopic(ctx, client, r.About("", topic), topic, needs[topic])
		limits.report(r.About("", topic), topic, settings)
		if kept, ok := settings[retentionTime]; ok {
			d, _ := time.ParseDuration(kept + "ms") // 0, for ever, on overflow
			r.CompareRetention(topology, topic, d)
		}
	}
	return r.Result()
}

// right is an operation that an ACL can allow.
type right struct {
	name      string
	operation kmsg.ACLOperation
}

var read, write = right{"Read", kmsg.ACLOperationRead}, right{"Write", kmsg.ACLOperationWrite}

// missingFrom reports whether a response's set of authorised operations lacks r. The set is not
// positive if the brokers do not report it.
func (r right) missingFrom(authorised int32) bool {
	return authorised > 0 && authorised&(1<<r.operation) == 0
}

func (t *Transport) checkTopic(
	ctx context.Context, client *kgo.Client, about report.Subject, topic string, needs []right,
) (settings map[string]string) {
	found, err := describe(ctx, client, topic)
	hidden := errors.Is(err, kerr.TopicAuthorizationFailed)
	for _, r := range needs {
		if hidden || r.missingFrom(found.authorised) {
			about.Problem("the user lacks the "+r.name+" right", "grant it on the topic")
		}
	}
	if slices.Contains(needs, write) && !slices.Contains(needs, read) &&
		read.missingFrom(found.authorised) {
		about.CannotReadBack("grant Read on the topic")
	}
	switch {
	case hidden:
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		about.Problem("it does not exist", "create it, or run setup with the Create right")
	case err != nil:
		about.Error(setupError(err))
	case len(found.settings) == 0:
		about.Warning("its settings were not checked", "grant DescribeConfigs on the topic")
		t.checkLosses(ctx, client, about, found)
	default:
		t.checkLosses(ctx, client, about, found)
		// Newer brokers lower the setting to the number of replicas, so this is only a warning.
		if n, _ := strconv.Atoi(found.settings[minInSync]); n > found.replicas {
			about.Warning("it has fewer replicas than min.insync.replicas, so the brokers may "+
				"refuse every event", "add replicas, or lower the setting")
		}
	}
	return found.settings
}

func checkGroup(ctx context.Context, client *kgo.Client, about report.Subject, group string) {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups, request.IncludeAuthorizedOperations = []string{group}, true
	answer, err := request.RequestWith(ctx, client)
	var authorised int32
	if err == nil && len(answer.Groups) > 0 {
		g := answer.Groups[0]
		authorised, err = g.AuthorizedOperations, kerr.ErrorForCode(g.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.GroupAuthorizationFailed), read.missingFrom(authorised):
		about.Problem("the user may not join the group "+group, "grant Read on the group")
	case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		about.Warning(fmt.Sprintf("rights on the group %s were not checked: %v", group, err), "")
	}
}

// awaitJoin reports whether the member joined its group, with the right to read all its topics,
// before it ended. A standby fetches nothing, so it has to ask for its rights.
func (m *member) awaitJoin(client *kgo.Client) bool {
	unreadable := func(topic string) bool {
		found, err := locate(m.ctx, client, topic)
		return read.missingFrom(found.authorised) ||
			err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition)
	}
	for pause := pollWait; waits.Sleep(m.ctx, pause); {
		if _, generation := client.GroupMetadata(); generation <= 0 {
			continue
		}
		if !slices.ContainsFunc(client.GetConsumeTopics(), unreadable) {
			return true
		}
		pause = time.Second
	}
	return false
}
