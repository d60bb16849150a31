package pgxtx

import (
	"cmp"
	"regexp"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// This file supports the pools of pgxpool.New2, whose Config lacks some of their settings.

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
