package outboxkafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// errImpaired ends a member that cannot handle messages, so that its partitions move.
var errImpaired = errors.New("the member cannot reach its handler")

const (
	// absence is how long an impaired member stays out of a group that has other members.
	absence = time.Minute
	// membersInterval is how often it counts them.
	membersInterval = 2 * time.Second
)

// leaveIfImpaired ends the member if it is impaired and another one can take its partitions.
func (m *member) leaveIfImpaired(client *kgo.Client, group string) {
	for waits.Sleep(m.ctx, membersInterval) {
		if m.parts.Impaired() && countMembers(m.ctx, client, group) > 1 {
			m.log.Warn("leaving the group for a while, because no message reaches the handler; "+
				"check this replica's database connection", "absence", absence)
			m.stop(errImpaired)
		}
	}
}

// stayAway returns early if the group is empty, as it is when all members have left together. The
// client must have left the group.
func stayAway(ctx context.Context, client *kgo.Client, group string) {
	ctx, cancel := context.WithTimeout(ctx, absence)
	defer cancel()
	for waits.Sleep(ctx, waits.Jitter(membersInterval)) && countMembers(ctx, client, group) > 0 {
	}
}

// countMembers returns 0 if the brokers do not describe the group.
func countMembers(ctx context.Context, client *kgo.Client, group string) int {
	return len(describeGroup(ctx, client, group).Members)
}

// describeGroup returns the zero value if the brokers do not describe the group.
func describeGroup(
	ctx context.Context, client *kgo.Client, group string,
) kmsg.DescribeGroupsResponseGroup {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{group}
	answer, err := request.RequestWith(ctx, client)
	if err != nil || len(answer.Groups) == 0 {
		return kmsg.DescribeGroupsResponseGroup{}
	}
	return answer.Groups[0]
}
