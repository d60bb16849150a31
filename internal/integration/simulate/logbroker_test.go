//go:build servers

package simulate_test

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// logBroker is a broker with one log for all topics, which can lose its end.
type logBroker struct {
	mu       sync.Mutex
	log      []logEntry
	restarts uint64
	reads    int // of positions

	readError error // of every position
	// before, if set, is called ahead of each message, and can refuse it.
	before func(m *outbox.Message) error
	// afterStoring, if set, is called between storing a message and acknowledging it.
	afterStoring func()
}

type logEntry struct {
	label string // such as a1
	outbox.Message
}

func (b *logBroker) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// loseSilently keeps the first messages, without breaking a connection.
func (b *logBroker) loseSilently(kept int) { b.change(func() { b.log = b.log[:kept] }) }

// losePower keeps the first messages, and restarts.
func (b *logBroker) losePower(kept int) {
	b.change(func() { b.log, b.restarts = b.log[:kept], b.restarts+1 })
}

// addForeign adds messages of another producer.
func (b *logBroker) addForeign(n int) {
	b.change(func() { b.log = append(b.log, slices.Repeat([]logEntry{{label: "-"}}, n)...) })
}

// String returns the labels of the log.
func (b *logBroker) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var labels []string
	for _, m := range b.log {
		labels = append(labels, m.label)
	}
	return strings.Join(labels, " ")
}

// firsts returns the labels of one key as a consumer applies them, without the duplicates.
func (b *logBroker) firsts(key string) string {
	var labels []string
	for label := range strings.FieldsSeq(b.String()) {
		if strings.TrimRight(label, "0123456789") == key && !slices.Contains(labels, label) {
			labels = append(labels, label)
		}
	}
	return strings.Join(labels, " ")
}

func (b *logBroker) Publish(ctx context.Context, m *outbox.Message) error {
	if err := outbox.ConfirmPositions(ctx, nil); err != nil {
		return err
	}
	var before func(*outbox.Message) error
	var afterStoring func()
	if b.change(func() { before, afterStoring = b.before, b.afterStoring }); before != nil {
		if err := before(m); err != nil {
			return err
		}
	}

	var event struct {
		N int `json:"n"`
	}
	_ = json.Unmarshal(m.Payload, &event) // an order has no number
	at := outbox.BrokerPosition{Checksum: crc32.ChecksumIEEE(m.ID[:])}
	b.change(func() {
		at.Offset = uint64(len(b.log))
		b.log = append(b.log, logEntry{fmt.Sprint(m.Key, event.N), *m})
	})
	if afterStoring != nil {
		afterStoring()
	}
	outbox.RecordPosition(ctx, m, at)
	return nil
}

func (b *logBroker) Connections(string) (n uint64) {
	b.change(func() { n = 1 + b.restarts })
	return n
}

func (b *logBroker) ReadBack(_ context.Context, _ string, at []outbox.BrokerPosition) []error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reads += len(at)
	errs := slices.Repeat([]error{b.readError}, len(at))
	for n, p := range at {
		isThere := p.Offset < uint64(len(b.log)) &&
			crc32.ChecksumIEEE(b.log[p.Offset].ID[:]) == p.Checksum
		if errs[n] == nil && !isThere {
			errs[n] = outbox.ErrPositionLost
		}
	}
	return errs
}
