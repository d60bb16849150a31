#!/bin/sh
# Usage, from your own module: path/to/outboxgen/scripts/use-clone.sh
#
# Adds outboxgen to the module as a tool, with replace directives that point to this clone.
set -eu

clone=$(CDPATH= cd "$(dirname "$0")/.." && pwd)
root=$(sed -n 's/^module //p' "$clone/go.mod")
version=$(sed -n "s|.*$root \(v[^ ]*\).*|\1|p" "$clone/runtime/publish/nats/go.mod")

if grep -q "^module $root\(/\|\$\)" "$(go env GOMOD)"; then
	echo "use-clone: run this script from your own module, not from the clone" >&2
	exit 1
fi
for dir in "" /runtime/publish/kafka /runtime/publish/nats /runtime/outboxtest/postgrestest \
	/runtime/publish/rabbitmq /runtime/publish/redis /runtime/publish/sqs /runtime/publish/pubsub \
	/runtime/registry \
	/runtime/idempotency/grpc /runtime/idempotency/connect /runtime/idempotency/gin /runtime/idempotency/echo \
	/runtime/idempotency/connectv2 /runtime/idempotency/echov5 \
	/runtime/outboxtest/mysqltest /runtime/observe/otel /runtime/observe/prometheus /internal/testenv; do
	go mod edit -replace="$root$dir=$clone$dir"
done
go mod edit -require="$root@$version" -tool="$root/cmd/outboxgen"
go mod tidy
