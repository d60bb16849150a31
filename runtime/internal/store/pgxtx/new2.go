package pgxtx

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/store/storage"
)

// This file supports the pools of pgxpool.New2, which pgx has since 5.14. It uses reflection,
// because it must compile with earlier versions.

// new2Options returns a pool's pgx.ConnectOptions2. The result is invalid for other pools.
func new2Options(c *pgxpool.Config) reflect.Value {
	return reflect.Indirect(reflect.ValueOf(c.ConnConfig).Elem().FieldByName("Connect2Options"))
}

// fieldOf returns the address of a struct's field, even a private one. It returns nil if the struct
// has no such field of type T.
func fieldOf[T any](v reflect.Value, name string) *T {
	v = reflect.Indirect(v)
	if v.IsValid() {
		v = v.FieldByName(name)
	}
	if !v.IsValid() || v.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(v.Addr().UnsafePointer())
}

var (
	modeSetting = regexp.MustCompile(`(?s).*\bdefault_query_exec_mode\s*=\s*'?(\w+)`)
	modesByName = map[string]pgx.QueryExecMode{
		"cache_describe":  pgx.QueryExecModeCacheDescribe,
		"describe_exec":   pgx.QueryExecModeDescribeExec,
		"exec":            pgx.QueryExecModeExec,
		"simple_protocol": pgx.QueryExecModeSimpleProtocol,
	}
)

// connSettings returns the mode of a pool's connections, and whether they have hooks of their own.
// New2 leaves both out of the ConnConfig.
func connSettings(c *pgxpool.Config) (mode pgx.QueryExecMode, hasHooks bool) {
	options := new2Options(c)
	if !options.IsValid() {
		return c.ConnConfig.DefaultQueryExecMode, c.ConnConfig.AfterConnect != nil
	}
	if set := fieldOf[*pgx.QueryExecMode](options, "DefaultQueryExecMode"); set != nil &&
		*set != nil {
		mode = **set
	} else if found := modeSetting.FindStringSubmatch(c.ConnString()); found != nil {
		mode = modesByName[found[1]]
	}
	high := fieldOf[func(context.Context, *pgx.Conn) error](options, "AfterConnect")
	low := fieldOf[pgconn.AfterConnectFunc](options.FieldByName("ConnectOptions2"), "AfterConnect")
	hasNone := high != nil && *high == nil && low != nil && *low == nil
	return cmp.Or(mode, pgx.QueryExecModeCacheStatement), !hasNone
}

type connectFunc = func(context.Context) (*pgx.Conn, error)

var errCannotCopy = fmt.Errorf("outbox: cannot copy a pool from this version of pgxpool.New2; "+
	"upgrade outboxgen, or use pgxpool.NewWithConfig: %w", storage.ErrUnsupported)

// copyNew2 returns a pool with the settings c that connects by the source's own function. A
// translation of the options would lose the password and TLS providers, which only New2 has.
func copyNew2(ctx context.Context, source *pgxpool.Pool, c *pgxpool.Config) (*pgxpool.Pool, error) {
	connect := fieldOf[connectFunc](reflect.ValueOf(source), "connect")
	isParsed := fieldOf[bool](reflect.ValueOf(c), "createdByParseConfig")
	if connect == nil || isParsed == nil {
		return nil, errCannotCopy
	}
	*isParsed = true
	c.MinConns = 0 // the pool must not connect before its function is replaced
	pool, err := pgxpool.NewWithConfig(ctx, c)
	if err != nil {
		return nil, err
	}
	limited := func(ctx context.Context) (*pgx.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // as in pgx's own pools
		defer cancel()
		return (*connect)(ctx)
	}
	*fieldOf[connectFunc](reflect.ValueOf(pool), "connect") = limited
	return pool, nil
}
