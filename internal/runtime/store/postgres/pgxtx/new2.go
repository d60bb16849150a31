package pgxtx

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// This file supports the pools of pgxpool.New2. To copy such a pool, it needs reflection, because
// pgx keeps the function that connects private.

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
	options := c.ConnConfig.Connect2Options
	if options == nil {
		return c.ConnConfig.DefaultQueryExecMode, c.ConnConfig.AfterConnect != nil
	}
	if options.DefaultQueryExecMode != nil {
		mode = *options.DefaultQueryExecMode
	} else if found := modeSetting.FindStringSubmatch(c.ConnString()); found != nil {
		mode = modesByName[found[1]]
	}
	hasHooks = options.AfterConnect != nil || options.ConnectOptions2.AfterConnect != nil
	return cmp.Or(mode, pgx.QueryExecModeCacheStatement), hasHooks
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
