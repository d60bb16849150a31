#!/usr/bin/env bash
# Installs fixed versions of the test servers into .testdeps/, unless they are already there. PostgreSQL comes from
# conda-forge and needs micromamba, mamba or conda. Apache Kafka needs Maven 3.10 and Java 25 or later.
#
#   scripts/testdeps.sh pg18             one major version
#   scripts/testdeps.sh pg14 pg15        several, from 14 to 18
#   scripts/testdeps.sh any-postgresql   18, unless the tests find another server; any-mysql does the same for MySQL
#   scripts/testdeps.sh mysql            MySQL 9.6, from conda-forge; mysql8 for 8.4
#   scripts/testdeps.sh kafka            Apache Kafka's jars
#   scripts/testdeps.sh debezium         the jars of Kafka Connect and Debezium
#   scripts/testdeps.sh rabbitmq moto    RabbitMQ 4 and the SQS and SNS emulator, from conda-forge
#   scripts/testdeps.sh valkey           Valkey, which speaks Redis's protocol, from conda-forge
#   scripts/testdeps.sh schemathesis     the OpenAPI tester; needs Python 3.15 or later with venv
#   scripts/testdeps.sh interop          the packages for the Python clients; needs the same
#   scripts/testdeps.sh npm              the AsyncAPI parser, GitHub's webhook schemas and axe-core; needs Node.js 26 or later
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
dest=$root/.testdeps
[ ! -L "$dest" ] || dest=$(cd "$dest" && pwd -P) # .ci/install links it to a directory that clones share
default_image=postgres:18-alpine # as in internal/testenv/postgresenv/docker.go
names="pg14 to pg18, mysql, mysql8, kafka, debezium, rabbitmq, valkey, moto, schemathesis, interop, npm,"
names+=" any-postgresql or any-mysql"

fail() {
	echo "testdeps.sh: $*" >&2
	exit 1
}

# package prints what is installed for a major version of PostgreSQL.
package() {
	case $1 in
	pg14) echo postgresql=14.23 ;;
	pg15) echo postgresql=15.18 ;;
	pg16) echo postgresql=16.14 ;;
	pg17) echo postgresql=17.10 ;;
	pg18) echo postgresql=18.6 ;;
	mysql8) echo mysql-server=8.4.2 ;;
	mysql) echo mysql-server=9.6.0 ;;
	rabbitmq) echo rabbitmq-server=4.2.5 ;;
	valkey) echo valkey-server=9.1.0 ;;
	moto) echo moto=5.1.22 ;;
	*) fail "unknown server $1, want $names" ;;
	esac
}

# version runs an installed server, or its interpreter, and prints its version.
version() {
	local bin=$dest/$1/bin
	case $1 in
	mysql*) "$bin/mysqld" --version ;;
	rabbitmq) "$bin/erl" -version 2>&1 ;;
	valkey) "$bin/valkey-server" --version ;;
	moto) "$bin/python" --version ;;
	*) "$bin/postgres" --version ;;
	esac
}

# conda_client prints the program that installs packages of conda-forge, or nothing.
conda_client() {
	local name
	for name in micromamba mamba conda; do
		if command -v "$name"; then return; fi
	done
}

# install puts one server into .testdeps. Its file PACKAGE is written last: a server without it is incomplete, and the
# tests do not use it. The file names the directory as well, since the programs work nowhere else.
install() {
	local name=$1 package content client prefix=$dest/$1
	package=$(package "$name")
	content="$package in $prefix"
	if [ "$(cat "$prefix/PACKAGE" 2>/dev/null || true)" = "$content" ]; then
		echo "testdeps.sh: $name is there: $(version "$name")"
		return
	fi
	client=$(conda_client)
	[ -n "$client" ] || fail "micromamba is not on PATH, nor are mamba and conda:" \
		"install one of them, or use Docker or a system package"

	mkdir -p "$dest"
	rm -rf -- "$prefix"
	"$client" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$package" \
		>/dev/null </dev/null || fail "$client cannot install $package"
	# A server that root starts runs as another user, who must be able to read it.
	chmod a+rx "$dest"
	chmod -R a+rX "$prefix"
	version "$name" >/dev/null || fail "$package does not run on this machine"
	echo "$content" >"$prefix/PACKAGE"
	echo "testdeps.sh: $name installed: $(version "$name")"
}

# install_jars copies the jars named by NAME.pom.xml to .testdeps/NAME/libs. PACKAGE is written last, as above.
install_jars() {
	local pom=$root/scripts/$1.pom.xml prefix=$dest/$1
	if cmp -s "$pom" "$prefix/PACKAGE"; then
		echo "testdeps.sh: $1 is already installed"
		return
	fi
	if ! command -v mvn >/dev/null && { [ -n "${OUTBOXGEN_TEST_KAFKA_BROKERS:-}" ] || docker info >/dev/null 2>&1; }; then
		echo "testdeps.sh: mvn is not on PATH; tests that need the $1 jars cannot run" >&2
		return
	fi
	"$root/scripts/languages.sh" java mvn
	rm -rf -- "$prefix"
	mkdir -p "$prefix"
	cp "$pom" "$prefix/pom.xml"
	mvn --batch-mode --quiet --strict-checksums --file "$prefix/pom.xml" -DoutputDirectory=libs -DincludeScope=runtime \
		org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies </dev/null ||
		fail "Maven cannot fetch $1"
	mv "$prefix/pom.xml" "$prefix/PACKAGE"
	echo "testdeps.sh: $1 is installed"
}

# install_python installs the packages in NAME.txt into a virtual environment, which cannot be moved.
install_python() {
	local pins=$root/scripts/$1.txt prefix=$dest/$1 content
	content="$(cat "$pins") in $prefix"
	if [ "$(cat "$prefix/PACKAGE" 2>/dev/null || true)" != "$content" ]; then
		"$root/scripts/languages.sh" python3
		python3 -m venv --clear "$prefix" || fail "Python cannot create a virtual environment"
		"$prefix/bin/pip" install --quiet --no-compile --disable-pip-version-check --requirement "$pins" </dev/null ||
			fail "pip cannot install $1"
		echo "$content" >"$prefix/PACKAGE"
	fi
	echo "testdeps.sh: $1 is installed"
}

# install_npm installs the packages in npm.txt.
install_npm() {
	local pins=$root/scripts/npm.txt prefix=$dest/npm
	if ! cmp -s "$pins" "$prefix/PACKAGE"; then
		"$root/scripts/languages.sh" node
		mkdir -p "$prefix"
		xargs npm install --prefix "$prefix" --loglevel error --ignore-scripts --no-audit --no-fund <"$pins" ||
			fail "npm cannot install the packages"
		cp "$pins" "$prefix/PACKAGE"
	fi
	echo "testdeps.sh: the npm packages are installed"
}

# have_image is true if Docker answers and has an image, or can pull it.
have_image() {
	docker info >/dev/null 2>&1 || return 1
	docker image inspect "$1" >/dev/null 2>&1 || docker pull --quiet "$1" >/dev/null 2>&1
}

# have_postgres is true if the tests find PostgreSQL's programs without .testdeps, or must not use .testdeps.
have_postgres() {
	[ -n "${OUTBOXGEN_TEST_POSTGRES_URL:-}${OUTBOXGEN_TEST_POSTGRES_VERSION:-}" ] && return 0
	case ${OUTBOXGEN_TEST_PROVIDER:-} in
	testdeps) return 1 ;;
	?*) return 0 ;;
	esac
	command -v postgres >/dev/null && command -v initdb >/dev/null && return 0
	[ -n "$(ls {/usr/lib/postgresql/,/usr/pgsql-,/opt/homebrew/opt/postgresql@}*/bin/postgres 2>/dev/null)" ]
}

# have_mysql is true if the tests find MariaDB or MySQL without .testdeps.
have_mysql() {
	[ -n "${OUTBOXGEN_TEST_MYSQL_DSN:-}${OUTBOXGEN_TEST_MARIADB_DSN:-}${OUTBOXGEN_TEST_MYSQLD:-}" ] ||
		PATH=$PATH:/usr/sbin command -v mariadbd mysqld >/dev/null
}

# provide installs the server $1, or else pulls the image $2. If neither works, it prints the advice $3, and the script
# fails once it has looked for the other servers.
status=0
provide() {
	if [ -e "$dest/$1/PACKAGE" ] || [ -n "$(conda_client)" ]; then
		(install "$1") && return
	fi
	have_image "$2" && return
	echo "testdeps.sh: $3." >&2
	echo "  Or start Docker, or install micromamba. make test-short needs no database." >&2
	status=1
}

[ $# -gt 0 ] || fail "say which server: $names"
for name in "$@"; do
	case $name in
	kafka | debezium) install_jars "$name" ;;
	schemathesis | interop) install_python "$name" ;;
	mysql) [ -n "${OUTBOXGEN_TEST_MYSQL_DSN:-}" ] || provide mysql mysql:9.6 "MySQL is missing. Set OUTBOXGEN_TEST_MYSQL_DSN" ;;
	npm) install_npm ;;
	any-postgresql) have_postgres || provide pg18 "${OUTBOXGEN_TEST_POSTGRES_IMAGE:-$default_image}" \
		"PostgreSQL is missing. Run apt-get install postgresql, or brew install postgresql@18" ;;
	any-mysql) have_mysql || provide mysql mariadb:10.11 \
		"MariaDB or MySQL is missing. Run apt-get install mariadb-server, or brew install mariadb" ;;
	*) install "$name" ;;
	esac
done
exit $status
