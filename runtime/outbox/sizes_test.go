package outbox_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// limited is a publisher whose topics take so many bytes. A topic that it does not know has no
// broker.
type limited struct {
	outboxtest.RecordingPublisher
	limits map[string]int
}

func (l *limited) MaxPayload(_ context.Context, topic string) (int, error) {
	limit, ok := l.limits[topic]
	if !ok {
		return 0, errors.New("no broker")
	}
	return limit, nil
}

type large struct{ outboxtest.Event }

func (large) EventType() outbox.EventType {
	return outbox.EventType{Name: "film.cut", Version: 2, Topic: "films", MaxBytes: 1 << 25}
}

type small struct{ outboxtest.Event }

func (small) EventType() outbox.EventType {
	return outbox.EventType{Name: "note.taken", Version: 1, Topic: "notes", MaxBytes: 1000}
}

var sizedTypes = []outbox.PayloadType{
	outbox.PayloadTypeOf[small](), outbox.PayloadTypeOf[large](),
	outbox.PayloadTypeOf[outboxtest.Event](),
}

func TestTypesThatABrokerDoesNotTakeAreNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		films int
		want  []string
	}{{1 << 20, []string{"film.cut@2"}}, {1 << 25, nil}, {0, nil}} {
		p := &limited{limits: map[string]int{"films": c.films, "notes": 1000}}
		for _, publisher := range []outbox.Publisher{
			p, outbox.NewRouter(map[string]outbox.Publisher{"films": p}, p),
		} {
			problems, err := outbox.OversizedTypes(t.Context(), publisher, sizedTypes)
			matches := slices.EqualFunc(problems, c.want, strings.Contains)
			if err != nil || !matches {
				t.Errorf("films take %d bytes: got %q, %v, want %v", c.films, problems, err, c.want)
			}
		}
	}
	if _, err := outbox.OversizedTypes(t.Context(), &limited{}, sizedTypes); err == nil {
		t.Error("there is no error though the broker cannot be asked")
	}
}

// TestARelaySaysWhatIsTooLarge for the broker, and for its own memory.
func TestARelaySaysWhatIsTooLarge(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	lines := make(chan string, 100)
	relay, err := outbox.NewRelay(memstore.New(4),
		&limited{limits: map[string]int{"films": 1 << 20, "notes": 1000}}, outbox.Config{
			Types: sizedTypes, Logger: slog.New(slog.NewTextHandler(lineWriter(lines), nil)),
		})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- relay.Run(ctx) }()
	for _, want := range []string{"films accepts only 1048576", "MaxInFlightBytes is 16777216"} {
		if line := <-lines; !strings.Contains(line, want) || !strings.Contains(line, "film.cut@2") {
			t.Errorf("got %s, want %q", line, want)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// lineWriter passes on what is written.
type lineWriter chan<- string

func (w lineWriter) Write(line []byte) (int, error) {
	w <- string(bytes.TrimSpace(line))
	return len(line), nil
}
