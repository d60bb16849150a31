package outboxkafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	commitInterval = time.Second
	commitTimeout  = 5 * time.Second
	// maxUncommitted is after how many handled messages of a partition it is committed sooner.
	maxUncommitted = 500
	// maxRedelivered is how many messages may come again after a member has died: those that were
	// not committed, and those that were being handled.
	maxRedelivered = 2 * maxUncommitted
)

// commit is what a group remembers of a partition (progress.Partition.Commit).
type commit struct {
	kgo.EpochOffset
	metadata string
}

// commitRegularly commits until the returned function is called.
func (m *member) commitRegularly(client *kgo.Client) (end func()) {
	ended, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(commitInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-m.commitSoon:
			case <-ended:
				return
			}
			m.commit(client, m.all())
		}
	}()
	return func() {
		close(ended)
		<-done
	}
}

// commit records the partitions' progress in the group. After a failure, the next commit retries.
func (m *member) commit(client *kgo.Client, partitions []*partition) {
	m.committing.Lock()
	defer m.committing.Unlock()
	longest, err := m.commitOnce(client, partitions)
	for longest > 0 && isAny(err, metadataTooLarge) {
		m.maxMetadata = longest / 2
		m.log.Warn("brokers refused the commit metadata, so more events may be redelivered after "+
			"a restart; set offset.metadata.max.bytes to 4096", "bytes", longest)
		longest, err = m.commitOnce(client, partitions)
	}
	switch {
	case err == nil:
		m.commitError = ""
	case m.commitError != err.Error():
		m.commitError = err.Error()
		m.log.Warn("offsets were not committed; events may be redelivered", "error", err)
	}
}

var metadataTooLarge = []error{kerr.OffsetMetadataTooLarge, kerr.InvalidCommitOffsetSize}

// commitOnce sends the commits that have changed, and returns the size of the longest metadata.
func (m *member) commitOnce(client *kgo.Client, partitions []*partition) (longest int, err error) {
	changed := map[place]commit{}
	for _, p := range partitions {
		if c, ok := p.handled(m.maxMetadata); ok {
			changed[p.place], longest = c, max(longest, len(c.metadata))
		}
	}
	if len(changed) == 0 {
		return 0, nil
	}
	if err := sendCommits(client, changed); err != nil {
		return longest, err
	}
	for _, p := range partitions {
		if c, ok := changed[p.place]; ok {
			p.confirm(c)
		}
	}
	return longest, nil
}

func sendCommits(client *kgo.Client, commits map[place]commit) (err error) {
	offsets := offsets{}
	for at, c := range commits {
		offsets.add(at, c.EpochOffset)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	ctx = kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for _, topic := range request.Topics {
			for i, p := range topic.Partitions {
				metadata := commits[place{topic.Topic, p.Partition}].metadata
				topic.Partitions[i].Metadata = &metadata
			}
		}
		return nil
	})
	client.CommitOffsetsSync(ctx, offsets, func(
		_ *kgo.Client, _ *kmsg.OffsetCommitRequest, answer *kmsg.OffsetCommitResponse, failed error,
	) {
		if err = failed; err != nil {
			return
		}
		for _, topic := range answer.Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode != 0 && !isAny(err, metadataTooLarge) {
					err = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	})
	return err
}
