package servicetest

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

var (
	errRestart = errors.New("the service restarts")
	// errInjected counts as a conflict, which costs no attempt.
	errInjected = fmt.Errorf("servicetest injected a fault: %w", handlertx.ErrConflict)
)

// faults decides when to inject a fault. Each place has its own random sequence, so that the
// decisions for one handler do not depend on how it interleaves with the others.
type faults struct {
	seed       uint64
	log        *slog.Logger
	restarting atomic.Bool

	mu        sync.Mutex
	sequences map[string]*rand.Rand
	count     int
}

func newFaults(seed uint64, log *slog.Logger) *faults {
	return &faults{seed: seed, log: log, sequences: map[string]*rand.Rand{}}
}

// strikes reports true for one call in four.
func (f *faults) strikes(fault, where string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	place := fault + where
	if f.sequences[place] == nil {
		stream := uint64(crc32.ChecksumIEEE([]byte(place)))
		f.sequences[place] = rand.New(rand.NewPCG(f.seed, stream))
	}
	if f.seed == 0 || f.sequences[place].IntN(4) > 0 {
		return false
	}
	f.count++
	f.log.Warn("servicetest: injecting "+fault, "in", where, "seed", f.seed)
	return true
}

// commit returns an error if a commit is to fail.
func (f *faults) commit(where string) error {
	if f.strikes("a failed commit", where) {
		return errInjected
	}
	return nil
}

// crash returns an error if the service is to restart before it records a handler's success.
func (f *faults) crash(where string) error {
	if f.strikes("a restart", where) {
		f.restarting.Store(true)
		return errInjected
	}
	return nil
}
