package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/outboxgen/outboxgen/runtime/binding"
)

// Endpoints returns the routes of the catalogue's endpoints, for the caller's own server, which
// also drains the requests at shutdown. Until the serve role has started, a request waits for up to
// five seconds, and then gets a 503.
//
// Call Endpoints before Run. Otherwise that role first opens its own port, which lacks the caller's
// wrappers, such as authentication, and closes the port again when Endpoints is called.
func (s *Service) Endpoints() http.Handler {
	s.mount()
	if !s.runs("serve") {
		return http.NotFoundHandler()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-s.serving:
			s.routes.ServeHTTP(w, r)
		case <-time.After(5 * time.Second):
			w.Header().Set("Retry-After", "1")
			http.Error(w, "the service is starting", http.StatusServiceUnavailable)
		}
	})
}

func (s *Service) serveRole() (role, error) {
	e := s.config.Handlers.Endpoints
	if e == nil || !e.Handled {
		return nil, errors.New("serve: this program has no endpoints with a route")
	}
	if s.stores != nil && s.config.Stores.ForRequest == nil {
		return nil, errors.New("serve: set stores.Config.ForRequest to choose a request's store")
	}
	return func(ctx context.Context, started func()) error {
		s.routes = http.HandlerFunc(s.serveStores)
		if s.stores == nil {
			s.routes = s.routesOf(e, s.log())
		}
		close(s.serving)
		if s.mounted.Err() != nil {
			started()
		} else if err := s.serve(ctx, s.routes, started); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	}, nil
}

func (s *Service) routesOf(e *binding.Endpoints, log *slog.Logger) http.Handler {
	routes := e.Handler(log, s.observer)
	if e.Middleware != nil {
		routes = e.Middleware(routes)
	}
	return routes
}

// serve serves routes until ctx ends or the caller takes them over, and then waits for the running
// requests.
func (s *Service) serve(ctx context.Context, routes http.Handler, started func()) error {
	listener, err := net.Listen("tcp", s.config.API.Listen)
	if err != nil {
		return fmt.Errorf("serve: %w; set --api-listen or Config.API.Listen to another address",
			err)
	}
	lasting := context.WithoutCancel(ctx)
	server := &http.Server{
		Handler: routes, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute,
		IdleTimeout: 2 * time.Minute,
		BaseContext: func(net.Listener) context.Context { return lasting },
		ErrorLog:    slog.NewLogLogger(s.log().Handler(), slog.LevelError),
	}
	defer func() { _, _ = server.Close(), listener.Close() }()
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	s.log().InfoContext(ctx, "serving endpoints", "url", "http://"+listener.Addr().String())
	started()
	select {
	case err := <-failed:
		return fmt.Errorf("serve: %w", err)
	case <-ctx.Done():
	case <-s.mounted.Done():
		s.log().WarnContext(ctx, "closing the endpoints' own port, because the program serves "+
			"them; call Endpoints before Run, so that the port is never opened")
	}
	if within(s.config.API.DrainTimeout, server.Shutdown)(lasting) != nil {
		s.log().WarnContext(ctx, "closing connections whose requests outlasted the drain timeout")
	}
	return nil
}
