package main

import (
	"slices"
	"strconv"
)

// Packages start in the order in which a part lists them, so the slowest come first.

// quick is make test. It leaves out the packages whose dependencies take minutes to compile.
var quick = part{
	name: "quick", isQuick: true,
	suites: []suite{{
		packages: "internal/integration/... ...",
		except: "bench/... examples/... runtime/observe/... runtime/publish/sqs/... " +
			"runtime/publish/pubsub/...",
	}},
}

// These tests run in one part, and the other tests of their packages in another.
const (
	sweepOnServers = "^TestSweepOnServers"
	storedData     = "^TestServersUpgradeOpens"
	upgrades       = "^TestServersUpgrade"
	pythonLinters  = "^TestServersPythonPassesRuffAndMypy$"
)

var (
	install       = integration("release/install")
	pythonClients = integration("transport/registry transport/external/interop")
	brokers       = integration("transport/kafka transport/nats transport/pubsub transport/sqs",
		"transport/rabbitmq transport/redis transport/webhook")
	// onDatabases are the tests of SQL and migrations that do not depend on a broker.
	onDatabases = integration("feature/relay feature/handlers feature/consumers database/mysql",
		"database/postgres/... feature/jobs feature/endpoints feature/erasure feature/operate",
		"feature/reconcile release/upgrade compiler/migrations")
)

// check is the part that make check runs after make lint and make test.
var check = part{
	name:     "check",
	servers:  []string{"pg18", "rabbitmq", "moto", "kafka", "interop", "npm"},
	settings: onPostgreSQL(18),
	suites: []suite{
		{packages: integration("simulator"), skip: sweepOnServers},
		{packages: brokers, race: atFullSize},
		// The race detector would slow the services in stores beyond their real timeouts.
		{packages: integration("feature/stores feature/console feature/incidents simulate")},
		{packages: onDatabases, race: atFullSize},
		{packages: install, run: storedData},
		{packages: integration("database/sqlite feature/versions")},
		{packages: "runtime/publish/... runtime/...", except: inOwnModules, race: always},
		{packages: inOwnModules, race: atFullSize},
		{packages: pythonClients, run: pythonLinters},
	},
}

// inOwnModules are the runtime's packages outside the root module. Their dependencies would take
// minutes to compile again for the race detector.
const inOwnModules = "runtime/observe/... runtime/registry/... runtime/outboxtest/mysqltest " +
	"runtime/outboxtest/postgrestest runtime/publish/kafka/... runtime/publish/nats " +
	"runtime/publish/pubsub runtime/publish/rabbitmq runtime/publish/redis runtime/publish/sqs"

// groups holds the parts of make release-check, and of make versions.
var groups = map[string][]part{
	"release":  slices.Concat(subjects, versions),
	"versions": versions,
}

// subjects have the tests that make check leaves out.
var subjects = []part{
	{
		name:    "engines",
		servers: []string{"mysql"},
		suites:  []suite{{packages: integration("simulator"), run: sweepOnServers}},
	},
	{
		name:    "faults",
		servers: []string{"mysql", "rabbitmq", "moto", "kafka"},
		suites:  []suite{{packages: integration("faults silence")}},
	},
	{
		name:    "transports",
		servers: []string{"rabbitmq", "moto", "kafka", "debezium", "interop"},
		suites: []suite{
			{
				packages: integration("transport/..."), except: brokers + " " + pythonClients,
				race: atFullSize,
			},
			{packages: pythonClients, skip: pythonLinters, race: atFullSize},
			{packages: integration("brokerenv/...")},
		},
	},
	{
		name:    "compiler",
		servers: []string{"mysql", "interop", "npm"},
		suites: []suite{
			{packages: integration("compiler/goldens compiler/schemas")},
			{packages: "cmd/outboxgen gen gen/compat gen/internal/precompiled gen/sqlc"},
			{packages: "internal/integration"},
		},
	},
	{
		name:    "examples",
		servers: []string{"mysql", "rabbitmq", "valkey", "kafka", "schemathesis"},
		targets: []string{"demo"},
		suites: []suite{
			{packages: "bench/... examples/... " + integration("release/demo")},
			{packages: "internal/testenv/..."},
		},
	},
	{
		name:    "installation",
		servers: []string{"rabbitmq", "moto", "kafka"},
		suites: []suite{
			{packages: install, skip: upgrades},
			{packages: integration("release/running")},
		},
	},
	{
		name:   "upgrades",
		suites: []suite{{packages: install, run: upgrades, skip: storedData}},
	},
}

// versions repeat tests of make check on the other servers that outboxgen supports.
var versions = []part{
	postgreSQL(14), postgreSQL(15), postgreSQL(16), postgreSQL(17), postgreSQL(18),
	mySQL("mysql-8", "mysql8"), mySQL("mysql-9", "mysql"),
	{
		name:    "other-brokers",
		servers: []string{"valkey"},
		settings: map[string]string{
			"OUTBOXGEN_TEST_REDIS":    "Valkey",
			"OUTBOXGEN_TEST_RABBITMQ": "system",
		},
		suites: []suite{
			{packages: integration("transport/rabbitmq transport/redis transport/checks")},
			{packages: integration("faults"), run: "^TestServersFaultsOn(RabbitMQ|Redis)"},
		},
	},
}

var onStores = suite{packages: integration("feature/stores")}

func postgreSQL(major int) part {
	return part{
		name:     "postgresql-" + strconv.Itoa(major),
		servers:  []string{"pg" + strconv.Itoa(major)},
		settings: onPostgreSQL(major),
		suites:   []suite{{packages: onDatabases, except: integration("database/mysql")}, onStores},
	}
}

func onPostgreSQL(major int) map[string]string {
	return map[string]string{"OUTBOXGEN_TEST_POSTGRES_VERSION": strconv.Itoa(major)}
}

// mySQL returns a part for the MySQL that scripts/testdeps.sh installs under the name server.
func mySQL(name, server string) part {
	return part{
		name:    name,
		servers: []string{server},
		settings: map[string]string{
			"OUTBOXGEN_TEST_MYSQL_FLAVOUR": "MySQL",
			"OUTBOXGEN_TEST_MYSQLD":        "$PWD/.testdeps/" + server + "/bin/mysqld",
		},
		suites: []suite{
			{packages: onDatabases, except: integration("feature/relay database/postgres/...")},
			onStores,
		},
	}
}
