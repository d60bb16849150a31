//go:build servers

package hosted_test

import (
	"context"
	"crypto/tls"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/login/mysqllogin"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/service"
)

const variable = "HOSTED_URL"

// account is a database user.
type account struct {
	address, user string
	setPassword   func(password string) (url string)
}

func postgresAccount(t *testing.T) account {
	server := postgresenv.StartPrivate(t, postgresenv.Config{})
	db, err := server.CreateDatabase(t.Context())
	must(t, err)
	must(t, server.AddPasswordRole(t.Context(), db, "service"))
	admin := open(t, "pgx", db.URL)
	u, err := url.Parse(db.URL)
	must(t, err)
	u.User = url.UserPassword("service", "wrong")
	stranger := open(t, "pgx", u.String())
	stranger.SetMaxIdleConns(0)
	eventually.True(t, "a password is required", func() bool { return stranger.Ping() != nil })
	return account{u.Host, "service", func(password string) string {
		exec(t, admin, "ALTER ROLE service PASSWORD '"+password+"'")
		u.User = url.UserPassword("service", password)
		return u.String()
	}}
}

func mysqlAccount(t *testing.T) account {
	db := mysqlenv.New(t)
	admin := open(t, "mysql", db.AdminDSN)
	config, err := mysql.ParseDSN(db.DSN)
	must(t, err)
	return account{config.Addr, db.Name, func(password string) string {
		exec(t, admin, "ALTER USER "+db.Name+" IDENTIFIED BY '"+password+"'")
		config.Passwd = password
		return config.FormatDSN()
	}}
}

// mount puts a URL in the variable's file, and returns a function that replaces the URL.
func mount(t *testing.T, url string) func(string) {
	file := certs.Write(t, []byte(url))
	t.Setenv(variable+"_FILE", file)
	return func(url string) { must(t, os.WriteFile(file, []byte(url), 0o600)) }
}

func TestNewConnectionsUseRotatedPasswordsAndTokens(t *testing.T) {
	postgres := postgresAccount(t)
	for driver, a := range map[string]account{
		"pgx": postgres, "database/sql": postgres, "mysql": mysqlAccount(t),
	} {
		t.Run(driver, func(t *testing.T) {
			replace := mount(t, a.setPassword("First-1st"))
			connect, check := connector(t, driver, pglogin.Config{Variable: variable})
			must(t, connect())
			rotated := a.setPassword("Second-2nd")
			if connect() == nil || check(t.Context()) == nil {
				t.Fatal("the old password still works")
			}
			replace(rotated)
			must(t, connect())
			must(t, check(t.Context()))
			replace("") // as while the file is being written
			must(t, connect())

			replace(rotated)
			a.setPassword(a.address + "/?User=" + a.user + "&a=@")
			token := func(_ context.Context, address, user string) (string, error) {
				return address + "/?User=" + user + "&a=@", nil
			}
			connect, check = connector(t, driver, pglogin.Config{Variable: variable, Token: token})
			must(t, connect())
			must(t, check(t.Context()))
		})
	}
}

func TestPoolsLeaveTheConnectionsOfAReplacedUser(t *testing.T) {
	login, postgres, my := pglogin.Config{Variable: variable}, postgresenv.New(t), mysqlenv.New(t)
	next, err := url.Parse(postgres.URL)
	must(t, err)
	next.User = url.UserPassword("next_"+my.Name, "secret")
	exec(t, open(t, "pgx", postgres.URL), "CREATE ROLE next_"+my.Name+" LOGIN PASSWORD 'secret'")
	exec(t, open(t, "mysql", my.AdminDSN), "CREATE USER n"+my.Name+" IDENTIFIED BY 'Second-2nd'")
	exec(t, open(t, "mysql", my.AdminDSN), "GRANT SELECT ON "+my.Name+".* TO n"+my.Name)
	nextDSN, err := mysql.ParseDSN(my.DSN)
	must(t, err)
	nextDSN.User, nextDSN.Passwd = "n"+my.Name, "Second-2nd"
	onPgx := func() (*sql.DB, error) {
		pool, err := login.Pool()
		must(t, err)
		t.Cleanup(pool.Close)
		return stdlib.OpenDBFromPool(pool), nil
	}
	for driver, c := range map[string]struct {
		open      func() (*sql.DB, error)
		old, next string
	}{
		"pgx":          {onPgx, postgres.URL, next.String()},
		"database/sql": {login.DB, postgres.URL, next.String()},
		"mysql":        {mysqllogin.Config(login).InterpolatingDB, my.DSN, nextDSN.FormatDSN()},
	} {
		replace := mount(t, c.old)
		db, err := c.open()
		must(t, err)
		user := func() (name string) {
			must(t, db.QueryRow("SELECT current_user").Scan(&name))
			return name
		}
		old := user()
		replace(c.next)
		eventually.True(t, "the new user on "+driver, func() bool { return user() != old })
		must(t, db.Close())
	}
}

// connector opens a pool, and returns a function that makes the pool use a new connection.
func connector(
	t *testing.T, driver string, c pglogin.Config,
) (connect func() error, check func(context.Context) error) {
	openDB, check, reset := c.DB, c.Check, func() {}
	switch driver {
	case "mysql":
		openDB, check = mysqllogin.Config(c).DB, mysqllogin.Config(c).Check
	case "pgx":
		pool, err := c.Pool()
		must(t, err)
		t.Cleanup(pool.Close)
		reset = pool.Reset
		openDB = func() (*sql.DB, error) { return stdlib.OpenDBFromPool(pool), nil }
	}
	db, err := openDB()
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	db.SetMaxIdleConns(0)
	return func() error {
		reset()
		return db.Ping()
	}, check
}

func TestNewConnectionsUseRotatedCertificates(t *testing.T) {
	for _, c := range []struct {
		driver, mode string
		hasNewPaths  bool
	}{
		{"pgx", "verify-ca", false}, {"pgx", "verify-full", false}, {"pgx", "verify-ca", true},
		{"pgx", "verify-full", true}, {"database/sql", "verify-full", true},
	} {
		old, next := certs.New(t), certs.New(t)
		server, err := tls.Listen("tcp", "127.0.0.1:0", next.Server)
		must(t, err)
		t.Cleanup(func() { _ = server.Close() })
		handshake := make(chan error, 1)
		go func() {
			conn, err := server.Accept()
			if err == nil {
				err = conn.(*tls.Conn).Handshake()
				_ = conn.Close()
			}
			_ = server.Close()
			handshake <- err
		}()
		urlWith := func(ca, cert, key string) string {
			return "postgres://" + server.Addr().String() + "/db?sslnegotiation=direct&" +
				url.Values{
					"sslmode": {c.mode}, "sslrootcert": {ca}, "sslcert": {cert}, "sslkey": {key},
				}.Encode()
		}
		replace := mount(t, urlWith(old.CA, old.Cert, old.Key))
		connect, _ := connector(t, c.driver, pglogin.Config{Variable: variable})
		if c.hasNewPaths {
			replace(urlWith(next.CA, next.Cert, next.Key))
		} else {
			must(t, os.Rename(next.CA, old.CA))
			must(t, os.Rename(next.Cert, old.Cert))
			must(t, os.Rename(next.Key, old.Key))
		}
		_ = connect() // the server speaks only TLS
		must(t, eventually.Receive(t, "the handshake", handshake))
	}
}

func TestProgramThatReadItsPasswordOnceAsksForARestart(t *testing.T) {
	a := mysqlAccount(t)
	replace := mount(t, a.setPassword("First-1st"))
	dsn, err := service.Secret(variable)
	must(t, err)
	replace(a.setPassword("Second-2nd"))
	replica := servicetest.Start(t, service.Config{
		Store: events.NewStore(open(t, "mysql", dsn)), Handlers: binding.Set{Service: "shop"},
		Transport: outboxlocal.NewTransport(outboxlocal.TransportConfig{}),
	})
	liveness := func() int {
		response := httptest.NewRecorder()
		replica.Probes().ServeHTTP(response, httptest.NewRequest("GET", "/healthz", nil))
		return response.Code
	}
	eventually.Equal(t, "/healthz", liveness, http.StatusServiceUnavailable)
	replace(dsn)
	eventually.Equal(t, "/healthz if a restart cannot help", liveness, http.StatusOK)
}
