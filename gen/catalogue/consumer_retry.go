package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// consumerRetryTable is like retryTable, with a consumer's limit on max_attempts.
var consumerRetryTable = table[Retry]{what: "retry", keys: []key[Retry]{
	{"max_attempts", kindInteger, false,
		"the maximum attempts per message, from 1 to 1000; default unlimited",
		func(d *decoder, p source.Pair, r *Retry) {
			d.integer(p, 1, MaxConsumerAttempts, &r.MaxAttempts)
		}},
	*retryTable.find("backoff"),
}}

// applyConsumerRetry copies a consumer's key retry to its model, once its other keys are known.
func (d *decoder) applyConsumerRetry(consumer *source.Node, c *consumerDraft) {
	retry := consumer.Get("retry")
	if retry == nil || retry.Value.Kind != source.Mapping {
		return
	}

	inner, outer := retry.Value.Get("max_attempts"), consumer.Get("max_attempts")
	switch {
	case inner != nil && outer != nil:
		d.add(diag.New(diag.KeyUnknown, inner.Key.Pos,
			`a consumer cannot have "max_attempts" both in and beside "retry"`).
			WithHelp("remove one of them").WithRelated(outer.Key.Pos, "also given here"))
	case inner != nil:
		c.MaxAttempts = c.retry.MaxAttempts
	}

	c.MinRetryDelay, c.MaxRetryDelay = c.retry.MinDelay, c.retry.MaxDelay
	if c.Retention > 0 && c.MaxRetryDelay >= c.Retention {
		d.add(diag.New(diag.ValueRange, retry.Value.Get("backoff").Value.Pos,
			"the longest delay must be shorter than the retention, or effects may repeat").
			WithHelp("shorten the backoff, or lengthen the retention"))
	}
}

// checkConsumerRetention refuses a consumer whose inbox forgets an event while the relay still
// retains it. If the event were published again, the consumer would handle it twice.
func (k *checker) checkConsumerRetention() {
	isOwn := func(e *Event) bool { return e.Import == nil && !e.External }
	for _, c := range k.consumerDrafts {
		isShort := c.Retention > 0 && c.Retention < k.Relay.Retention
		if isShort && slices.ContainsFunc(c.Handles, isOwn) {
			k.add(diag.New(diag.ValueRange, c.retentionPos,
				"%s has a shorter retention than relay.retention, so a republished event could "+
					"be applied twice", c.Name).
				WithHelp("raise it to at least relay.retention"))
		}
	}
}
