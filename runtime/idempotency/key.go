package idempotency

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/google/uuid"
)

// The formats in this file are stored, and must stay readable by every later release.

// secrets are derived from a request's endpoint, scope and key. Only the ids are stored.
type secrets struct {
	id, mac []byte
	cipher  cipher.AEAD
	// sharedID is nil unless id belongs to one tenant. It is the id in a catalogue without a scope.
	sharedID []byte
}

// checkKey returns key in its normal form.
func (e *endpoint) checkKey(key string) (string, error) {
	// A client that sends the nil UUID has left its key unset, so its next request would be taken
	// for a retry.
	if id, err := uuid.Parse(key); err == nil && id == uuid.Nil {
		return "", detailed(ErrKey, "the nil UUID is not a key; send a random UUID")
	}

	if !e.TextKey {
		if len(key) != 36 || uuid.Validate(key) != nil {
			return "", detailed(ErrKey, "send one Idempotency-Key, which must be a UUID")
		}
		return strings.ToLower(key), nil
	}
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if key == "" || len(key) > 255 || strings.ContainsFunc(key, unprintable) {
		return "", detailed(ErrKey,
			"send one Idempotency-Key of 1 to 255 printable ASCII characters")
	}
	return key, nil
}

func (e *endpoint) derive(scope, key string) (secrets, error) {
	key, err := e.checkKey(key)
	switch {
	case err != nil:
		return secrets{}, err
	case e.Unscoped:
		scope = ""
	case scope == "":
		return secrets{}, ErrScope
	}
	k, err := hkdf.Key(sha256.New, appendFields(nil, e.Name, scope, key), nil,
		"outboxgen idempotency 1", 96)
	if err != nil {
		return secrets{}, err
	}
	block, err := aes.NewCipher(k[64:])
	if err != nil {
		return secrets{}, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	return secrets{id: k[:32:32], mac: k[32:64], cipher: gcm}, err
}

// forTenant gives a tenant its own id. The requests that name no tenant count as one more tenant.
// The other secrets stay, so that the same record can be stored under both ids.
func (s secrets) forTenant(tenant string) secrets {
	own := sha256.Sum256(appendFields(nil, "outboxgen idempotency tenant 1", string(s.id), tenant))
	s.sharedID, s.id = s.id, own[:]
	return s
}

func (s secrets) sign(content []byte) []byte {
	h := hmac.New(sha256.New, s.mac)
	h.Write(content)
	return h.Sum(nil)
}

// answer is a response, or a reference to the job that will produce it.
type answer struct {
	status int
	header http.Header
	body   []byte
	job    string

	fingerprint []byte // of the decoded request, or nil

	transient bool // roll back and store nothing
	replayed  bool
	deferred  error // the framework answers this error, so only the headers are sent
}

const answerFormat = "1"

// seal encrypts a, with only the named headers.
func (s secrets) seal(a answer, headers []string) []byte {
	plain := appendFields(nil, answerFormat, strconv.Itoa(a.status), a.job)
	plain = appendFields(plain, a.body)
	for name, values := range a.header {
		if isStored(name, headers) {
			for _, value := range values {
				plain = appendFields(plain, name, value)
			}
		}
	}
	if a.fingerprint != nil { // older releases ignore a last field that is not part of a pair
		plain = appendFields(plain, a.fingerprint)
	}
	return s.cipher.Seal(nil, nil, plain, nil)
}

func isStored(header string, declared []string) bool {
	switch strings.ToLower(header) {
	case "content-type", "content-encoding", "location", "etag":
		return true
	case "set-cookie", "set-cookie2":
		return false
	}
	for _, name := range declared {
		if strings.EqualFold(name, header) {
			return true
		}
	}
	return false
}

func (s secrets) open(sealed []byte) (answer, error) {
	plain, err := s.cipher.Open(nil, nil, sealed, nil)
	f := splitFields(plain)
	if err != nil || len(f) < 4 || string(f[0]) != answerFormat {
		return answer{}, errors.New("idempotency: the stored response is unreadable")
	}
	a := answer{job: string(f[2]), body: f[3], header: http.Header{}, replayed: true}
	for i := 4; i+1 < len(f); i += 2 {
		a.header.Add(string(f[i]), string(f[i+1]))
	}
	if len(f)%2 == 1 {
		a.fingerprint = f[len(f)-1]
	}
	a.status, err = strconv.Atoi(string(f[1]))
	return a, err
}

// appendFields appends each field after its length.
func appendFields[T string | []byte](b []byte, fields ...T) []byte {
	for _, f := range fields {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(f))), f...)
	}
	return b
}

func splitFields(b []byte) (fields [][]byte) {
	for len(b) >= 4 {
		end := 4 + int64(binary.BigEndian.Uint32(b))
		if end > int64(len(b)) {
			return nil
		}
		fields, b = append(fields, b[4:end:end]), b[end:]
	}
	return fields
}
