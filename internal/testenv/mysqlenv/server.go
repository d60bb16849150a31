package mysqlenv

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/outboxgen/outboxgen/internal/testenv/suite"
)

const startTimeout = 3 * time.Minute

// ErrUnavailable reports that the server's programs are not installed.
var ErrUnavailable = errors.New("not installed; start Docker, or run " +
	"apt-get install mariadb-server for MariaDB and scripts/testdeps.sh mysql for MySQL")

// Config configures a server. Only Flavour applies to a named server.
type Config struct {
	Flavour Flavour  // defaults to Default()
	Flags   []string // override this package's flags; for example "--sql-mode=ANSI"
	Binlog  bool     // write a binary log, which StartReplica needs
	// Dir is the directory in which a private instance creates its own, such as a small file system
	// that is to be full. Defaults to the system's directory for temporary files.
	Dir string

	// Durable syncs every commit to disk. Otherwise a commit survives the server's death but not
	// the machine's, and the DSNs of the server's databases accept that loss.
	Durable bool
}

// flags returns the flags common to containers and private instances.
func (c Config) flags() []string {
	flags := []string{"--max-connections=500", "--skip-name-resolve", "--performance-schema=OFF"}
	if c.Binlog {
		flags = append(flags, "--log-bin=binlog", "--server-id=1")
	} else {
		flags = append(flags, "--skip-log-bin")
	}
	if c.Durable {
		flags = append(flags, "--sync-binlog=1") // which is not MariaDB's default
	} else {
		flags = append(flags, "--innodb-flush-log-at-trx-commit=2", "--innodb-doublewrite=0",
			"--sync-binlog=0", "--innodb-flush-method=nosync", "--loose-debug-no-sync",
			"--innodb-file-per-table=0", "--loose-innodb-log-writer-threads=OFF")
	}
	return append(flags, c.Flags...)
}

// Server is a running MariaDB or MySQL.
type Server struct {
	Flavour Flavour
	Source  string  // the version and origin, for people
	Admin   *sql.DB // has every privilege and no default database

	admin      *mysql.Config
	release    func() error
	instance   *instance // nil unless private
	disposable bool
	isDurable  bool // false for a named server, whose settings are unknown
}

// Database is a database with a user of its own, who has no privileges outside it.
type Database struct {
	Name     string // of both the database and the user
	DSN      string
	AdminDSN string
}

// With returns the DSN with more parameters, such as "parseTime=true".
func (d Database) With(params ...string) string {
	if len(params) == 0 {
		return d.DSN
	}
	if strings.Contains(d.DSN, "?") {
		return d.DSN + "&" + strings.Join(params, "&")
	}
	return d.DSN + "?" + strings.Join(params, "&")
}

// At returns the database as reached at another address, such as a replica's or a proxy's.
func (d Database) At(addr string) Database {
	for _, dsn := range []*string{&d.DSN, &d.AdminDSN} {
		cfg, _ := mysql.ParseDSN(*dsn) // written by FormatDSN
		cfg.Net, cfg.Addr = "tcp", addr
		*dsn = cfg.FormatDSN()
	}
	return d
}

// Start returns the first server that works; see the package comment.
func Start(ctx context.Context, cfg Config) (*Server, error) {
	cfg.Flavour = cmp.Or(cfg.Flavour, Default())
	if !slices.Contains(Flavours, cfg.Flavour) {
		return nil, fmt.Errorf("mysqlenv: unknown flavour %q, want MariaDB or MySQL", cfg.Flavour)
	}
	if name := cfg.Flavour.variable(); os.Getenv(name) != "" {
		s, err := connectNamed(ctx, cfg.Flavour, name)
		if err != nil {
			return nil, fmt.Errorf("mysqlenv: %s: %w", name, err)
		}
		return s, nil
	}
	provider := os.Getenv("OUTBOXGEN_TEST_PROVIDER")
	if provider == "local" || provider == "testdeps" {
		return StartPrivate(ctx, cfg)
	}
	if provider == "" && suite.Own() {
		if s, err := StartPrivate(ctx, cfg); err == nil {
			return s, nil
		}
	}
	s, dockerErr := startContainer(ctx, cfg)
	if dockerErr == nil || provider == "docker" {
		return s, dockerErr
	}
	s, err := StartPrivate(ctx, cfg)
	if err != nil {
		return nil, errors.Join(err, dockerErr)
	}
	return s, nil
}

// connectNamed connects to the server whose DSN is in an environment variable.
func connectNamed(ctx context.Context, f Flavour, variable string) (*Server, error) {
	admin, err := mysql.ParseDSN(os.Getenv(variable))
	if err != nil {
		return nil, err
	}
	s := &Server{Flavour: f, admin: admin, release: func() error { return nil }}
	return s, s.connect(ctx, "named by "+variable)
}

// connect makes one attempt to open s.Admin.
func (s *Server) connect(ctx context.Context, origin string) error {
	cfg := s.admin.Clone()
	cfg.Logger = &mysql.NopLogger{}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	db := sql.OpenDB(connector)
	var version string
	if err := db.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version); err != nil {
		return errors.Join(err, db.Close())
	}
	if strings.Contains(version, "MariaDB") != (s.Flavour == MariaDB) {
		return errors.Join(fmt.Errorf("version %s is not %s", version, s.Flavour), db.Close())
	}
	version, _, _ = strings.Cut(version, "-")
	s.Admin, s.Source = db, fmt.Sprintf("%s %s, %s", s.Flavour, version, origin)
	return nil
}

// await repeats try until it succeeds, the server exits or the time is up.
func await(ctx context.Context, exited <-chan struct{}, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-exited:
			return errors.New("the server exited")
		case <-ctx.Done():
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// newAdmin returns an account with a random password, which also tells our server from others.
func newAdmin(user string) *mysql.Config {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.User, cfg.Passwd = "tcp", user, rand.Text()
	return cfg
}

// Addr returns the server's host and port.
func (s *Server) Addr() string { return s.admin.Addr }

// CreateDatabase creates an empty database and its user, with a random name.
func (s *Server) CreateDatabase(ctx context.Context) (Database, error) {
	cfg := s.admin.Clone()
	name := "outboxgen_test_" + strings.ToLower(rand.Text()[:12])
	cfg.DBName = name
	if !s.isDurable {
		if cfg.Params == nil {
			cfg.Params = map[string]string{}
		}
		cfg.Params["@outboxgen_accept_loss"] = "1"
	}

	db := Database{Name: name, AdminDSN: cfg.FormatDSN()}
	cfg.User, cfg.Passwd = name, "a1-"+rand.Text() // satisfies validate_password
	db.DSN = cfg.FormatDSN()
	return db, s.exec(ctx, "CREATE DATABASE "+name,
		"CREATE USER "+name+" IDENTIFIED BY '"+cfg.Passwd+"'",
		"GRANT ALL ON "+name+".* TO "+name)
}

// DropDatabase closes the connections to a database, and removes it and its user.
func (s *Server) DropDatabase(ctx context.Context, db Database) error {
	return errors.Join(s.exec(ctx, "DROP USER IF EXISTS "+db.Name), s.Disconnect(ctx, db),
		s.exec(ctx, "DROP DATABASE IF EXISTS "+db.Name))
}

// Disconnect kills every connection to a database.
func (s *Server) Disconnect(ctx context.Context, db Database) error {
	// On MySQL, information_schema.processlist fails while any statement contains binary data.
	rows, err := s.Admin.QueryContext(ctx, "SHOW PROCESSLIST")
	if err != nil {
		return err
	}
	defer rows.Close()

	var id string
	var database sql.NullString
	columns := []any{&id, new(any), new(any), &database}
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	for len(columns) < len(names) { // their number depends on the server
		columns = append(columns, new(any))
	}

	for rows.Next() {
		if err := rows.Scan(columns...); err != nil {
			return err
		}
		if database.String != db.Name {
			continue
		}
		unknownThread := &mysql.MySQLError{Number: 1094}
		if err := s.exec(ctx, "KILL "+id); err != nil && !errors.Is(err, unknownThread) {
			return err
		}
	}
	return rows.Err()
}

// Stop stops the server and removes its files. It leaves a named server running.
func (s *Server) Stop() error { return errors.Join(s.release(), s.Admin.Close()) }

func (s *Server) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.Admin.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("mysqlenv: %.40s on %s: %w", statement, s.Source, err)
		}
	}
	return nil
}
