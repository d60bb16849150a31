package service

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// Probes returns a handler for /healthz, /readyz and, if Config.Metrics serves it, /metrics. It has
// no authentication. /readyz/serve is ready once the endpoints are, even if the broker is down.
// Without the serve role, or on the local and webhook transports, it is the same as /readyz.
func (s *Service) Probes() http.Handler {
	store := &parts.Store{} // the probes call only Inspect
	switch {
	case s.stores != nil:
		store.Operator = anyStore{set: s.stores}
	case !s.runs("relay") && !s.runs("consume"):
		store.Operator = withoutOutbox{parts.Of(s.config.RelayStore)}
	default:
		store = parts.Of(s.config.RelayStore)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", s.serveLiveness)
	mux.Handle("GET /readyz", s.config.Health.Readiness(store))
	awaited := ""
	if s.runs("serve") && !s.isBrokerless() {
		awaited = "serve"
	}
	mux.Handle("GET /readyz/serve", s.config.Health.ReadinessOf(awaited, store))
	if handler, ok := s.config.Metrics.(http.Handler); ok {
		mux.Handle("GET /metrics", handler)
	}
	return mux
}

// isBrokerless reports whether the transport, or that of any consumer, delivers without a broker.
func (s *Service) isBrokerless() bool {
	isDirect, _ := broker.DeliveryOf(s.config.Transport, nil)
	for _, c := range s.topology.Consumers {
		own, _ := broker.DeliveryOf(s.config.Transport, c.Topics)
		isDirect = isDirect || own
	}
	return isDirect
}

// withoutOutbox is the store of a worker or an endpoint server, which need not read events.
type withoutOutbox struct{ eventstore.Operator }

// outboxTable matches the table's name, with any prefix, at the end of a driver's error.
var outboxTable = regexp.MustCompile(`table \w*outbox( \(.*\))?$`)

// Inspect ignores a missing grant on outbox, which a store reports after its other checks.
func (s withoutOutbox) Inspect(
	ctx context.Context, p eventstore.InspectParams,
) (eventstore.InspectResult, error) {
	r, err := s.Operator.Inspect(ctx, p)
	if handlertx.IsDenied(err) && outboxTable.MatchString(err.Error()) {
		return r, nil
	}
	return r, err
}

func (s *Service) serveLiveness(w http.ResponseWriter, r *http.Request) {
	if s.rejections.by(byDatabase) && secretsChanged() {
		http.Error(w, "the database rejects the credentials, and a restart would read new ones",
			http.StatusServiceUnavailable)
		return
	}
	s.config.Health.Liveness().ServeHTTP(w, r)
}

// serveProbes serves the probes and metrics until stop is called.
func (s *Service) serveProbes() (stop func(), err error) {
	if s.config.Listen == "off" || s.config.Listen == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", s.config.Listen)
	if err != nil {
		return nil, fmt.Errorf("probes: %w; set --listen to another address, or to off "+
			"(Config.Listen in Go)", err)
	}
	server := &http.Server{
		Handler: s.Probes(), ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: 2 * time.Minute,
	}
	go func() { _ = server.Serve(listener) }() // a failure shows as a failed liveness probe
	s.log().Info("listening", "address", listener.Addr().String(), "roles", s.config.Roles)
	return func() { _, _ = server.Close(), listener.Close() }, nil
}
