module github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/servertest

go 1.26.0

require (
	github.com/google/go-cmp v0.7.0
	github.com/google/uuid v1.6.0
	github.com/outboxgen/outboxgen v0.1.0
	github.com/outboxgen/outboxgen/internal/testenv v0.1.0
	github.com/outboxgen/outboxgen/runtime/publish/kafka v0.1.0
	github.com/twmb/franz-go v1.22.3
	github.com/twmb/franz-go/pkg/kfake v0.0.0-20260918054303-01f206a7e32c
	github.com/twmb/franz-go/pkg/kmsg v1.15.1
)

require (
	github.com/klauspost/compress v1.20.4 // indirect
	github.com/pierrec/lz4/v4 v4.1.33 // indirect
)

replace (
	github.com/outboxgen/outboxgen => ../../../../..
	github.com/outboxgen/outboxgen/internal/testenv => ../../../../../internal/testenv
	github.com/outboxgen/outboxgen/runtime/publish/kafka => ../..
)
