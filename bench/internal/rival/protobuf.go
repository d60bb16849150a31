package rival

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxregistry "github.com/outboxgen/outboxgen/runtime/registry"
)

const orderDefinition = `syntax = "proto3";
import "google/protobuf/timestamp.proto";
message Order {
  string order_id = 1;
  string customer_id = 2;
  Money total = 3;
  string note = 4;
  google.protobuf.Timestamp placed_at = 5;
}
message Money {
  int64 amount = 1;
  string currency = 2;
}`

var orderSchema = outbox.Schema{Codec: "protobuf", Framing: "none", Record: "Order", Recorded: true}

// ProtobufRelay is Relay on a topic with framing: none.
type ProtobufRelay struct{ Relay }

// Name implements Contestant.
func (ProtobufRelay) Name() string { return "outboxgen with plain Protobuf" }

// Prepare implements Contestant. A trigger gives each row the policy that an enqueue to such a
// topic stores, so that both relays can use one generated store. Filling is not measured.
func (r ProtobufRelay) Prepare(ctx context.Context, db *lab.Database) error {
	if err := r.Relay.Prepare(ctx, db); err != nil {
		return err
	}
	_, err := db.Exec(ctx, fmt.Sprintf(`
		CREATE FUNCTION set_policy() RETURNS trigger LANGUAGE plpgsql
			AS $$ BEGIN NEW.policy = '%s'; RETURN NEW; END $$;
		CREATE TRIGGER set_policy BEFORE INSERT ON outbox
			FOR EACH ROW EXECUTE FUNCTION set_policy()`,
		eventstore.Policy{Schema: eventstore.RegisteredSchema(orderSchema)}))
	return err
}

// drainTo implements Streamer.
func (r ProtobufRelay) drainTo(
	ctx context.Context, db *lab.Database, n int, s *stream,
) (time.Duration, error) {
	// Encoding needs only the definition, since it packs nothing.
	described, err := json.Marshal(
		shape.Payload{Root: &shape.Type{Kind: shape.Struct}, Definition: orderDefinition})
	if err != nil {
		return 0, err
	}
	order := Order{}.EventType()
	order.Schema, order.Shape = orderSchema, string(described)
	publisher, err := outboxnats.NewPublisher(s.js, outboxnats.PublisherConfig{
		Codec: outboxregistry.New(nil, []outbox.PayloadType{{EventType: order}}),
	})
	if err != nil {
		return 0, err
	}
	return r.drain(ctx, db, n, publisher)
}
