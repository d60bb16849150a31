package broker

import (
	"crypto/tls"
	"net/http"
	"sync"
	"time"
)

// RotatingHTTP is an http.RoundTripper that follows a changing TLS configuration.
type RotatingHTTP struct {
	secure func() *tls.Config

	mu      sync.Mutex
	config  *tls.Config // from which current was made
	current *http.Transport
}

// NewRotatingHTTP returns a round tripper with the settings of base, apart from TLS. It opens new
// connections whenever secure returns another pointer, and after a request has reached its
// deadline, since the other connections may be silent too.
func NewRotatingHTTP(base *http.Transport, secure func() *tls.Config) *RotatingHTTP {
	return &RotatingHTTP{secure: secure, current: base.Clone()}
}

// RoundTrip implements http.RoundTripper.
func (h *RotatingHTTP) RoundTrip(r *http.Request) (*http.Response, error) {
	used := h.latest()
	response, err := used.RoundTrip(r)
	// An http.Client with a Timeout may cancel the request before its context reports the deadline.
	if deadline, ok := r.Context().Deadline(); err != nil && ok && time.Until(deadline) <= 0 {
		h.replace(used)
	}
	return response, err
}

// replace starts a new pool of connections. Closing the idle ones would not be enough, because an
// HTTP/2 connection is not idle while requests overlap.
func (h *RotatingHTTP) replace(used *http.Transport) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.current == used {
		used.CloseIdleConnections()
		h.current = used.Clone()
	}
}

// CloseIdleConnections is called by the method of http.Client.
func (h *RotatingHTTP) CloseIdleConnections() { h.latest().CloseIdleConnections() }

func (h *RotatingHTTP) latest() *http.Transport {
	h.mu.Lock()
	defer h.mu.Unlock()
	if config := h.secure(); config != h.config {
		h.current.CloseIdleConnections()
		h.config, h.current = config, h.current.Clone()
		h.current.TLSClientConfig = config.Clone() // HTTP/2 modifies the configuration
	}
	return h.current
}
