module github.com/outboxgen/outboxgen/runtime/publish/redis

go 1.26.0

require (
	github.com/outboxgen/outboxgen v0.0.0-20270105222639-da8fcdcc91c5
	github.com/redis/go-redis/v9 v9.12.1
	github.com/vmihailenco/msgpack/v5 v5.4.1
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/dgryski/go-rendezvous v0.0.0-20200823014737-9f7001d12a5f // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
)

replace github.com/outboxgen/outboxgen => ../../..
