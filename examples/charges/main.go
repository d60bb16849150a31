// Command charges is a payment service on SQLite with idempotent endpoints. See README.md.
package main

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"flag"
	"io/fs"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver" // the driver "sqlite3"
	"github.com/outboxgen/outboxgen/examples/charges/internal/events"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
	"github.com/pressly/goose/v3"
	"golang.org/x/sync/errgroup"
)

//go:embed db/migrations/*.sql internal/events/openapi.json
var files embed.FS

func main() {
	address := flag.String("addr", "127.0.0.1:8080", "the address for HTTP")
	grpcAddress := flag.String("grpc-addr", "127.0.0.1:50051", "the address for gRPC")
	file := flag.String("db", "charges.db", "the database file")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if flag.Arg(0) == "refund" {
		err = refund(ctx, *grpcAddress, flag.Args()[1:])
	} else {
		err = run(ctx, listen(*address), listen(*grpcAddress), *file)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func listen(address string) net.Listener {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	return listener
}

// run serves requests, runs jobs and publishes events until ctx ends.
func run(ctx context.Context, listener, grpcListener net.Listener, file string) error {
	db, err := sql.Open("sqlite3", "file:"+url.PathEscape(file)+"?_txlock=immediate"+
		"&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	if err := migrate(ctx, db); err != nil {
		return err
	}
	store, handlers := events.NewStore(db), charges{provider{db}}
	s, err := service.New(service.Config{
		Store:     store,
		Transport: logTransport{},
		Handlers:  events.Handlers{Billing: handlers, API: handlers, Scope: accountOf}.Bind(store),
	})
	if err != nil {
		return err
	}
	server := &http.Server{Handler: routes(s.Endpoints()), ReadTimeout: 10 * time.Second}
	grpcServer := newGRPCServer(store, handlers)
	log.Printf("listening on http://%s, and for gRPC on %s", listener.Addr(), grpcListener.Addr())
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.Run(ctx) })
	group.Go(func() error { <-ctx.Done(); return server.Shutdown(context.WithoutCancel(ctx)) })
	group.Go(func() error {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	context.AfterFunc(ctx, grpcServer.GracefulStop)
	group.Go(func() error { return grpcServer.Serve(grpcListener) })
	return group.Wait()
}

func migrate(ctx context.Context, db *sql.DB) error {
	migrations, _ := fs.Sub(files, "db/migrations") // the path is valid
	p, err := goose.NewProvider(goose.DialectSQLite3, db, migrations)
	if err == nil {
		_, err = p.Up(ctx)
	}
	return err
}

func routes(endpoints http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /openapi.json", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "internal/events/openapi.json")
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if accountOf(r) == "" {
			http.Error(w, "send your name in X-Account", http.StatusForbidden)
			return
		}
		endpoints.ServeHTTP(w, r)
	})
	return mux
}

// accountOf trusts the client. A real service returns the account that it has authenticated.
func accountOf(r *http.Request) string { return r.Header.Get("X-Account") }

// logTransport takes the place of a broker.
type logTransport struct{ transport.Base }

func (t logTransport) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return t, nil
}

func (logTransport) Publish(_ context.Context, m *outbox.Message) error {
	log.Printf("published %s for charge %s", m.Type, m.Key)
	return nil
}
