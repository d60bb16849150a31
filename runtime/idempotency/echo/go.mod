module github.com/outboxgen/outboxgen/runtime/idempotency/echo

go 1.26.0

require (
	github.com/labstack/echo/v4 v4.1.16
	github.com/outboxgen/outboxgen v0.0.0-20270105222639-da8fcdcc91c5
)

require (
	github.com/adhocore/gronx v1.20.4 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/labstack/gommon v0.3.0 // indirect
	github.com/mattn/go-colorable v0.1.6 // indirect
	github.com/mattn/go-isatty v0.0.12 // indirect
	github.com/valyala/bytebufferpool v1.0.0 // indirect
	github.com/valyala/fasttemplate v1.1.0 // indirect
	golang.org/x/crypto v0.37.0 // indirect
	golang.org/x/net v0.21.0 // indirect
	golang.org/x/sys v0.32.0 // indirect
	golang.org/x/text v0.24.0 // indirect
)

replace github.com/outboxgen/outboxgen => ../../..
