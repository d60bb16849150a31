package subscribe

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"log/slog"
	"os"
	"slices"
	"sync"
)

// blockSize is the unit of space in the spool's file. Smaller payloads always stay in memory.
const blockSize = 8 << 10

// spool keeps the payloads of held messages, beyond its limit in a temporary file. Fetching fewer
// messages would not do: RabbitMQ's window is fixed, and a failing key would fill it sooner.
//
// Payloads may hold personal data, so the file is encrypted with a key that is only in memory.
type spool struct {
	log   *slog.Logger
	limit int // of the bytes in memory

	mu       sync.Mutex
	resident int
	file     *os.File
	cipher   cipher.AEAD
	size     int64   // of the file
	free     []int64 // offsets of unused blocks
	warned   bool
}

// spooled is a payload in a spool.
type spooled struct {
	data   []byte  // if it is in memory
	blocks []int64 // otherwise
	sealed int     // bytes in the blocks
}

// put takes ownership of payload. If the file cannot be written, the payload stays in memory.
func (s *spool) put(payload []byte) spooled {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(payload) >= blockSize && s.resident+len(payload) > s.limit {
		p, err := s.write(payload)
		if err == nil {
			return p
		}
		s.free = append(s.free, p.blocks...)
		if !s.warned {
			s.warned = true
			s.log.Warn("large messages are held in memory; set TMPDIR to a writable directory",
				"error", err)
		}
	}
	s.resident += len(payload)
	return spooled{data: payload}
}

func (s *spool) write(payload []byte) (p spooled, err error) {
	if s.file == nil {
		if err := s.open(); err != nil {
			return p, err
		}
	}
	sealed := s.cipher.Seal(nil, nil, payload, nil)
	p.sealed = len(sealed)
	for block := range slices.Chunk(sealed, blockSize) {
		if len(s.free) == 0 {
			s.free, s.size = append(s.free, s.size), s.size+blockSize
		}
		offset := s.free[0]
		p.blocks, s.free = append(p.blocks, offset), s.free[1:]
		if _, err := s.file.WriteAt(block, offset); err != nil {
			return p, err
		}
	}
	return p, nil
}

func (s *spool) open() error {
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return err
	}
	if s.cipher, err = cipher.NewGCMWithRandomNonce(block); err != nil {
		return err
	}
	if s.file, err = os.CreateTemp("", "outboxgen-held-"); err == nil {
		_ = os.Remove(s.file.Name()) // where an open file cannot be removed, close does it
	}
	return err
}

// get returns a copy of a payload that has not been dropped.
func (s *spool) get(p spooled) ([]byte, error) {
	if p.blocks == nil {
		return bytes.Clone(p.data), nil
	}
	sealed := make([]byte, p.sealed)
	for i, offset := range p.blocks {
		block := sealed[i*blockSize : min((i+1)*blockSize, p.sealed)]
		if _, err := s.file.ReadAt(block, offset); err != nil {
			return nil, err
		}
	}
	return s.cipher.Open(sealed[:0], nil, sealed, nil)
}

// drop frees a payload's space. It must be called only once for each.
func (s *spool) drop(p spooled) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resident, s.free = s.resident-len(p.data), append(s.free, p.blocks...)
}

// held returns the bytes in memory.
func (s *spool) held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resident
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
}
