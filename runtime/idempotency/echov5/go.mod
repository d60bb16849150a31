module github.com/outboxgen/outboxgen/runtime/idempotency/echov5

go 1.26.0

require (
	github.com/labstack/echo/v5 v5.3.1
	github.com/outboxgen/outboxgen v0.0.0-20270105222639-da8fcdcc91c5
)

require (
	github.com/adhocore/gronx v1.20.4 // indirect
	github.com/google/uuid v1.6.0 // indirect
)

replace github.com/outboxgen/outboxgen => ../../..
