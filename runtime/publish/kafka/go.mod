module github.com/outboxgen/outboxgen/runtime/publish/kafka

go 1.26.0

require (
	github.com/google/uuid v1.6.0
	github.com/outboxgen/outboxgen v0.0.0-20270105222639-da8fcdcc91c5
	github.com/twmb/franz-go v1.22.3
	github.com/twmb/franz-go/pkg/kmsg v1.15.1
	golang.org/x/oauth2 v0.27.0
	pgregory.net/rapid v1.3.0
)

require (
	github.com/klauspost/compress v1.20.3 // indirect
	github.com/pierrec/lz4/v4 v4.1.33 // indirect
)

replace github.com/outboxgen/outboxgen => ../../..
