//go:build servers

// Package foreign_test sends other producers' CloudEvents through each broker to each database.
package foreign_test

import (
	"context"
	"database/sql"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	_ "modernc.org/sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	pgevents "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	liteevents "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const topic = "parcels"

// bodies are structured events. The release has applied the first before the test starts.
var bodies = []string{
	event(`"type":"lost","id":"A","data":1`),
	event(`"type":"lost","id":"B","data":2`),
	event(`"type":"lost","id":"B","data":2`),
	event(`"type":"lost","id":"A","data":1`),
	event(`"type":"found","id":"C","data":3`),
	event(`"type":"renamed","id":"D","data":3`),
	event(`"type":"parcel.lost@1","id":"17","data":4`),
	event(`"type":"parcel.lost@1","id":"17","data":4`),
	event(`"type":"parcel.lost@1","id":"18","time":"yesterday","data":5`),
	event(`"type":"parcel.lost@1"`),
	event(`"type":"parcel.weighed@1","data":6`),
	event(`"type":"parcel.lost@1","id":"19","data":"last"`),
}

func event(members string) string {
	return `{"specversion":"1.0","source":"carrier","partitionkey":"k",` + members + "}"
}

var config = subscribe.Config{Adopt: func(m *outbox.Message) bool {
	if m.Attributes["type"] == "found" {
		return subscribe.Ignore(m)
	}
	data, err := cloudevents.Data(m)
	m.Type, m.Version, m.Payload = "parcel.lost", 1, data
	return err == nil && m.Attributes["type"] == "lost"
}}

type broker struct {
	positions [2]string // of the first two messages
	open      func(*testing.T, inbox.Handler) (run func(context.Context) error)
}

func TestOtherProducersEventsAreAppliedOnceOrParked(t *testing.T) {
	for name, b := range map[string]broker{
		"kafka": {[2]string{"0/0", "0/1"}, openKafka}, "nats": {[2]string{"S/1", "S/2"}, openNATS},
	} {
		t.Run(name+"/postgresql", func(t *testing.T) {
			t.Parallel()
			pool := postgresenv.Open(t)
			check(t, migrate.Plain(t.Context(), pool,
				os.DirFS("../../../../fixtures/postgresql/plain/migrations")))
			consume(t, b, pgevents.NewStore(pool))
		})
		t.Run(name+"/sqlite", func(t *testing.T) {
			t.Parallel()
			db, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "db")+
				"?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)")
			check(t, err)
			t.Cleanup(func() { _ = db.Close() })
			check(t, migrate.Files(t.Context(), db,
				os.DirFS("../../../../fixtures/sqlite/plain/migrations")))
			consume(t, b, liteevents.NewStore(db))
		})
	}
}

func consume[Tx any](t *testing.T, b broker, store inbox.Store[Tx]) {
	ctx, stop := context.WithTimeout(t.Context(), eventually.Patience)
	defer stop()
	var applied []string // one key, so handlers never overlap
	in := inbox.New("claims", store, map[string]inbox.Route[Tx]{
		"parcel.lost@1": func(_ context.Context, _ Tx, m *outbox.Message) error {
			if applied = append(applied, string(m.Payload)); string(m.Payload) == `"last"` {
				stop()
			}
			return nil
		},
	}).Configure(inbox.Config{Batch: 4, OnFailure: inbox.PolicyPark})
	handle := func(id, former outbox.ID, payload string) {
		_, err := in.Handle(t.Context(), &outbox.Message{
			ID: id, FormerID: former, Type: "parcel.lost", Version: 1, Payload: []byte(payload),
		})
		check(t, err)
	}
	handle(releasedID(b.positions[0]), uuid.Nil, "1")
	check(t, b.open(t, in)(ctx))
	handle(releasedID(b.positions[1]), uuid.Nil, "redelivered to an old replica")
	handle(uuid.New(), releasedID(b.positions[1]), "new topic")
	if want := []string{"1", "2", "4", `"last"`, "new topic"}; !slices.Equal(applied, want) {
		t.Errorf("applied %q, want %q", applied, want)
	}
	dead, err := parts.Of(store).Inbox.ListDeadMessages(t.Context(),
		inboxstore.ListDeadMessagesParams{Limit: 10})
	if err != nil || len(dead.Messages) != 3 {
		t.Errorf("got dead messages %v, %v, want 3", dead.Messages, err)
	}
}

// releasedID returns the id that release 573e03c0 derives from a position.
func releasedID(position string) outbox.ID {
	return cloudevents.Binding{}.DecodeForeign(topic, maps.All(map[string]string{}), nil,
		position).ID
}

func openKafka(t *testing.T, h inbox.Handler) func(context.Context) error {
	seeds := kgo.SeedBrokers(kafkaenv.New(t, kfake.SeedTopics(1, topic)).Addresses()...)
	client, err := kgo.NewClient(seeds)
	check(t, err)
	defer client.Close()
	headers := []kgo.RecordHeader{{Key: "content-type", Value: []byte(cloudevents.MediaTypeJSON)}}
	for _, body := range bodies {
		check(t, client.ProduceSync(t.Context(), &kgo.Record{
			Topic: topic, Key: []byte("k"), Value: []byte(body), Headers: headers,
		}).FirstErr())
	}
	over := outboxkafka.NewTransport([]kgo.Opt{seeds}, outboxkafka.TransportConfig{})
	group := transporttest.Group{Name: "claims", Topics: []string{topic}}
	s, err := group.Subscribe(over, h, config)
	check(t, err)
	return s.Run
}

func openNATS(t *testing.T, h inbox.Handler) func(context.Context) error {
	nc, err := nats.Connect(natsenv.New(t).URL(), nats.Timeout(eventually.Patience))
	check(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	_, err = js.CreateStream(t.Context(),
		jetstream.StreamConfig{Name: "S", Subjects: []string{topic}})
	check(t, err)
	for _, body := range bodies {
		_, err := js.Publish(t.Context(), topic, []byte(body))
		check(t, err)
	}
	s, err := outboxnats.NewOrderedSubscriber(t.Context(), js, h, outboxnats.OrderedConfig{
		Stream: "S", Consumer: jetstream.ConsumerConfig{Durable: "claims"}, Subscriber: config,
	})
	check(t, err)
	return s.Run
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
