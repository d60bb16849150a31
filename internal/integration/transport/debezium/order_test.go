//go:build servers

package debezium_test

import (
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/captured/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// checkOversizedRowStopsTheTask runs in Connect's default mode. A row of a release with a larger
// max_bytes must not reach a topic with the lowest limit that a sweeper accepts.
func (d *deployment) checkOversizedRowStopsTheTask() {
	const setting = "producer.override.max.request.size"
	d.limitTopic(d.config[setting])
	d.exec(`INSERT INTO shop.app_outbox (shard, id, type, version, topic, key, content_type, payload)
		SELECT 0, gen_random_uuid(), 'thing.happened', 2, 'things', 'older', 'application/json',
			convert_to(json_build_object('n', n, 'note', repeat('x', n % 2 * 400000))::text, 'UTF8')
		FROM generate_series(0, 2) AS n ORDER BY n`)
	eventually.True(d, "the producer's refusal", func() bool {
		return strings.Contains(d.connect.Log(), "the value of the max.request.size") ||
			strings.Contains(d.status(), "FAILED")
	})
	d.limitTopic("1048588")
	d.config[setting] = "1048588"
	d.call("PUT", "/config", d.config)
	eventually.True(d, "a restart", func() bool { return !strings.Contains(d.status(), "FAILED") })
	d.expectInOrder("older", 3)
}

func (d *deployment) expectInOrder(key string, events int) {
	d.Helper()
	effects := "effect WHERE consumer = 'witness' AND key = '" + key + "'"
	d.awaitCount(events, effects)
	d.expect(0, "(SELECT n, rank() OVER (ORDER BY at) FROM "+effects+") AS e WHERE n <> rank - 1")
}

// checkRefusedRecordKeepsOrder runs in exactly-once mode, and lowers a limit under the sweeper.
func (d *deployment) checkRefusedRecordKeepsOrder() {
	d.limitTopic("100000")
	d.must(pgx.BeginFunc(d.Context(), d.pool, func(tx pgx.Tx) error {
		for _, e := range []events.Event{
			events.ThingHappenedV1{Entity: "large", N: 0},
			events.ThingHappenedV2{Entity: "large", N: 1, Note: strings.Repeat("x", 200_000)},
			events.ThingHappenedV1{Entity: "large", N: 2},
		} {
			if _, err := d.store.Enqueue(d.Context(), tx, e); err != nil {
				return err
			}
		}
		return nil
	}))
	failed := func() bool { return strings.Contains(d.status(), "FAILED") }
	eventually.True(d, "a refusal", func() bool { // the task's status can take a minute longer
		return strings.Contains(d.connect.Log(), "RecordTooLargeException") || failed()
	})
	d.limitTopic("1048588")
	d.call("POST", "/tasks/0/restart", nil)
	eventually.True(d, "a restart", func() bool { return !failed() })
	d.expectInOrder("large", 3)
}

// limitTopic sets the size of the largest record, and waits until the broker applies it.
func (d *deployment) limitTopic(bytes string) {
	publisher, err := d.publisher(d.Context())
	d.must(err)
	limit := func() int {
		n, err := publisher.(outbox.SizeLimiter).MaxPayload(d.Context(), "things")
		d.must(err)
		return n
	}
	before := limit()
	client, err := kgo.NewClient(d.brokers...)
	d.must(err)
	defer client.Close()
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "things",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "max.message.bytes", Value: &bytes},
		},
	}}
	response, err := r.RequestWith(d.Context(), client)
	d.must(err)
	d.must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	eventually.True(d, "the new limit", func() bool { return limit() != before })
	d.awaitLoad() // gives the partitions time to adopt it
}

// checkResend hides two events from the connector, as a gap in the log does.
func (d *deployment) checkResend() {
	publish := "ALTER PUBLICATION " + d.config["publication.name"] + " SET (publish = "
	d.must(pgx.BeginFunc(d.Context(), d.pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(d.Context(), "LOCK shop.app_outbox; "+publish+"'')")
		d.must(err)
		_, err = d.store.Enqueue(d.Context(), tx, events.ThingHappenedV1{Entity: "gap", N: 0},
			events.ThingHappenedV1{Entity: "gap", N: 1})
		d.must(err)
		_, err = tx.Exec(d.Context(), publish+"'insert')")
		return err
	}))
	d.awaitFlow("a gap")
	const effects = "effect WHERE consumer = 'witness' AND key = 'gap'"
	d.expect(0, effects)
	d.operate("events resend --key gap --write --reason test", operate.ExitOK, "2 pending events")
	eventually.True(d, "the resent events", func() bool {
		return d.count(effects) == 2 && d.count("shop.app_outbox WHERE key = 'gap'") == 0
	})
	d.expect(0, "(SELECT n, rank() OVER (ORDER BY at) FROM "+effects+") AS e WHERE n <> rank - 1")
}
