#!/usr/bin/env bash
# Usage: scripts/newest.sh PATTERN...
#
# Runs scripts/test.sh with the newest releases of the drivers, clients and frameworks that users
# bring. It works on a temporary copy, because the public modules must keep their oldest versions.
set -euo pipefail
cd "$(dirname "$0")/.."

libraries=(
	github.com/jackc/pgx/v5 github.com/lib/pq github.com/go-sql-driver/mysql modernc.org/sqlite
	gorm.io/{gorm,driver/postgres} entgo.io/ent github.com/jmoiron/sqlx
	github.com/uptrace/bun{,/dialect/pgdialect,/driver/pgdriver}
	github.com/twmb/franz-go{,/pkg/kadm,/pkg/kfake} github.com/nats-io/nats.go
	github.com/rabbitmq/amqp091-go github.com/redis/go-redis/v9 cloud.google.com/go/pubsub/v2
	github.com/aws/aws-sdk-go-v2/{config,service/sns,service/sqs}
	github.com/gin-gonic/gin github.com/labstack/echo/{v4,v5} github.com/go-chi/chi/v5
	google.golang.org/grpc github.com/grpc-ecosystem/grpc-gateway/v2 connectrpc.com/connect{,/v2}
)

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
tar -c --exclude=./.git --exclude=./.testdeps -f - . | tar -x -C "$copy" -f -
[ ! -d .testdeps ] || ln -s "$PWD/.testdeps" "$copy/.testdeps"
cd "$copy"

# A workspace selects the highest version that any of its modules requires, so one more is enough.
mkdir newest
GOWORK=off go -C newest mod init newest
GOWORK=off go -C newest get "${libraries[@]/%/@latest}"
go work use newest
go list -m "${libraries[@]}"

TAGS=servers,newest scripts/test.sh "$@"
