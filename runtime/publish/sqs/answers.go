package outboxsqs

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

const maxQueuedAnswers = 256

type action int

const (
	remove action = iota
	release
	extend
)

// answer is queued so that it can share a request with others. Answers are sent in rounds, which
// keeps an extension from overtaking a release.
type answer struct {
	*receipt
	action action
}

// receipt implements subscribe.Receipt. Failures are logged when the answer is sent.
type receipt struct {
	answers    chan<- answer
	handle     *string
	isAnswered atomic.Bool
}

func (r *receipt) Ack(context.Context) error                 { return r.settle(remove) }
func (r *receipt) Reject(context.Context, string) error      { return r.settle(remove) }
func (r *receipt) Release(context.Context) error             { return r.settle(release) }
func (r *receipt) Nack(context.Context, time.Duration) error { return r.settle(release) }

func (r *receipt) settle(a action) error {
	r.isAnswered.Store(true)
	r.answers <- answer{r, a}
	return nil
}

func (r *receipt) Extend(ctx context.Context) error {
	select {
	case r.answers <- answer{r, extend}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendAnswers runs until the channel is closed. Once ctx has ended, it gives up after one failed
// request, so that an outage does not delay the shutdown.
func (s *source) sendAnswers(ctx context.Context) {
	var logged atomic.Int64 // in Unix seconds
	var gaveUp atomic.Bool
	send := func(batch []answer) {
		if gaveUp.Load() {
			return
		}
		failed, err := s.sendBatch(context.WithoutCancel(ctx), batch)
		if err != nil && ctx.Err() != nil {
			gaveUp.Store(true)
		}
		if len(failed) > 0 {
			err = newAPIError("an entry", aws.ToString(failed[0].Code))
		}
		now, last := time.Now().Unix(), logged.Load()
		if err != nil && now-last > 10 && logged.CompareAndSwap(last, now) {
			s.config.shared.Logger.WarnContext(ctx, "outboxsqs: deleting or extending "+
				"messages failed, so they will be redelivered", "error", err)
		}
	}
	for first := range s.answers {
		var extending sync.WaitGroup
		for _, batch := range s.batches(first) {
			if batch[0].action == extend { // one at a time, these would delay the deletions
				extending.Go(func() { send(batch) })
			} else {
				send(batch)
			}
		}
		extending.Wait()
	}
}

// batches groups the queued answers by action, without waiting for more.
func (s *source) batches(first answer) (batches [][]answer) {
	queued := []answer{first}
	for range len(s.answers) {
		queued = append(queued, <-s.answers)
	}
	var byAction [extend + 1][]answer
	for _, a := range queued {
		if a.action != extend || !a.isAnswered.Load() {
			byAction[a.action] = append(byAction[a.action], a)
		}
	}
	for _, answers := range byAction {
		batches = slices.AppendSeq(batches, slices.Chunk(answers, maxEntries))
	}
	return batches
}

func (s *source) sendBatch(
	ctx context.Context, batch []answer,
) (failed []sqstypes.BatchResultErrorEntry, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if batch[0].action == remove {
		in := &sqs.DeleteMessageBatchInput{QueueUrl: s.queue.url}
		for i, a := range batch {
			in.Entries = append(in.Entries,
				sqstypes.DeleteMessageBatchRequestEntry{Id: entryID(i), ReceiptHandle: a.handle})
		}
		out, err := s.account.SQS.DeleteMessageBatch(ctx, in)
		if err != nil {
			return nil, redact(err)
		}
		return out.Failed, nil
	}
	var seconds int32
	if batch[0].action == extend {
		seconds = int32(s.AckWait().Seconds())
	}
	in := &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: s.queue.url}
	for i, a := range batch {
		in.Entries = append(in.Entries, sqstypes.ChangeMessageVisibilityBatchRequestEntry{
			Id: entryID(i), ReceiptHandle: a.handle, VisibilityTimeout: seconds,
		})
	}
	out, err := s.account.SQS.ChangeMessageVisibilityBatch(ctx, in)
	if err != nil {
		return nil, redact(err)
	}
	return out.Failed, nil
}
