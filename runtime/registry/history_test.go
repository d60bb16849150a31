package outboxregistry

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// answer makes the registry give a fixed answer to the paths that end in suffix.
func (s subject) answer(suffix string, status int, body string) {
	s.registry.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, suffix) {
			return false
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
		return true
	})
}

func forgetAll[K comparable, V any](c *cache[K, V]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.entries)
}

// readLater reads a message after the provisional readers and the cached answers have expired. It
// returns once any new reader has been built, however long the registry takes.
func (s subject) readLater(body string) string {
	forgetAll(&s.histories)
	forgetAll(&s.rebuilds)
	for _, e := range s.readers.entries {
		if e.value.rebuildAt.Load() != nil {
			e.value.rebuildAt.Store(new(time.Time))
		}
	}
	s.read(body)
	for _, e := range s.rebuilds.entries {
		<-e.done
	}
	return s.read(body)
}

// renamedField returns a subject without a recorded schema, and a message whose field a is now b.
func renamedField(t *testing.T) (s subject, body string) {
	s = newSubject(t, "protobuf", "", "a:integer")
	s.register(message("int32 a = 1;"))
	return s, s.register(message("int32 b = 1;")) + "\x00\x08\x07"
}

func TestMessageWaitsUntilTheHistoryCanBeRead(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status int
		answer string
	}{
		{http.StatusUnauthorized, "{}"},
		{http.StatusForbidden, "{}"},
		{http.StatusNotFound, `{"error_code":40401}`},
		{http.StatusOK, "[]"},
	} {
		s, body := renamedField(t)
		s.answer("/s/versions", c.status, c.answer)
		got, err := s.Decode(t.Context(), &outbox.Message{Payload: []byte(body)})
		if !errors.Is(err, outbox.ErrUnreachable) || !strings.Contains(err.Error(), "subject s") {
			t.Errorf("%+v: got %s and %v, want an outage that names the subject", c, got, err)
		}

		s.registry.ClearInterceptors()
		forgetAll(&s.histories)
		forgetAll(&s.readers)
		s.wantRead(body, `R{"a":7}`)
	}
}

func TestReaderWithoutTheWritersVersionIsBuiltAgain(t *testing.T) {
	t.Parallel()
	s, body := renamedField(t)
	s.answer("/s/versions", http.StatusOK, "[1]")
	s.wantRead(body, `R{"a":7}`)

	s.registry.ClearInterceptors()
	s.answer("", http.StatusServiceUnavailable, "{}")
	if got := s.readLater(body); got != `R{"a":7}` || len(s.rebuilds.entries) == 0 {
		t.Errorf("got %s and %d rebuilds during an outage", got, len(s.rebuilds.entries))
	}

	s.registry.ClearInterceptors()
	s.readLater(body)
	s.readLater(body)
	if len(s.rebuilds.entries) > 0 {
		t.Error("a reader with the whole history was built again")
	}
}

func TestDryRunChecksEveryVersionThatTheLevelCovers(t *testing.T) {
	t.Parallel()
	const refusal, path = `{"is_compatible":false}`, "/compatibility/subjects/s/versions"
	for _, status := range []int{http.StatusOK, http.StatusNotFound, http.StatusMethodNotAllowed} {
		s := newSubject(t, "avro", single(`"string"`), "a:string")
		s.register(single(`"bytes"`))
		s.answer(path, status, refusal)
		if status != http.StatusOK { // the registry can check only a named version
			s.answer(path+"/latest", http.StatusOK, refusal)
		}
		all, err := s.Register(t.Context(), false)
		if err != nil || !strings.Contains(fmt.Sprint(all), errIncompatible.Error()) {
			t.Errorf("status %d: got %v and %v, want an incompatible schema", status, all, err)
		}
	}
}
