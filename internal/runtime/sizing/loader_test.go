package sizing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const megabyte = 1_000_000

// link serves payloads of a megabyte, each in a second. A statement times out after maxPayloads.
// The row with the key 0 has been deleted.
type link struct {
	maxPayloads int
	statements  []int // the number of payloads that each has asked for
}

func (l *link) read(ctx context.Context, keys []int) (map[int][]byte, error) {
	l.statements = append(l.statements, len(keys))
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(time.Duration(len(keys)) * time.Second):
	}
	if len(keys) > l.maxPayloads {
		return nil, errTooLarge
	}

	found := map[int][]byte{}
	for _, key := range keys {
		found[key] = []byte{byte(key)}
	}
	delete(found, 0)
	return found, nil
}

func megabytes(keys ...int) map[int]int {
	sizes := map[int]int{}
	for _, key := range keys {
		sizes[key] = megabyte
	}
	return sizes
}

func TestConcurrentLoadsShareStatementsUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &link{maxPayloads: 100}
		loader := NewLoader(slow.read)
		var calls sync.WaitGroup
		for key := 1; key <= 10; key++ {
			calls.Go(func() {
				found, err := loader.Load(t.Context(), megabytes(key))
				if err != nil || len(found) != 1 || found[key][0] != byte(key) {
					t.Errorf("key %d: got %v, %v", key, found, err)
				}
			})
			synctest.Wait()
		}
		calls.Wait()

		if want := []int{1, 4, 4, 1}; !slices.Equal(slow.statements, want) {
			t.Errorf("got statements for %v payloads, want %v", slow.statements, want)
		}
	})
}

func TestLoadsShrinkUntilTheySucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &link{maxPayloads: 1}
		loader := NewLoader(slow.read)
		for range 2 {
			_, err := loader.Load(t.Context(), megabytes(0, 1, 2, 3, 4))
			if !errors.Is(err, errTooLarge) {
				t.Fatalf("got %v, want %v", err, errTooLarge)
			}
		}

		found, err := loader.Load(t.Context(), megabytes(0, 1, 2, 3, 4))
		if _, hasDeleted := found[0]; err != nil || len(found) != 4 || hasDeleted {
			t.Errorf("got %v, %v, want the four payloads that exist", found, err)
		}
		if want := []int{4, 2, 1, 1, 1, 1, 1}; !slices.Equal(slow.statements, want) {
			t.Errorf("got statements for %v payloads, want %v", slow.statements, want)
		}
	})
}

func TestACancelledLoadDoesNotFailThoseThatShareItsStatement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loader := NewLoader((&link{maxPayloads: 100}).read)
		cancelled, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()

		var calls sync.WaitGroup
		for key, ctx := range []context.Context{t.Context(), cancelled, t.Context()} {
			calls.Go(func() {
				found, err := loader.Load(ctx, megabytes(key+1))
				if isLoaded := err == nil && len(found) == 1; isLoaded == (ctx == cancelled) {
					t.Errorf("call %d: got %v, %v", key, found, err)
				}
			})
			synctest.Wait()
		}
		calls.Wait()
	})
}
