// Package outboxgen is a guide to the project's packages. It contains no code.
//
// The outboxgen command compiles a YAML catalogue into a Go package with a transactional outbox,
// deduplicating consumers, background jobs and idempotent endpoints. An application mostly calls
// that generated package. To begin, see docs/start/tutorial.md in the repository.
//
// # Packages for applications
//
// These are under runtime. An asterisk marks a separate module, whose dependencies you get only if
// you import it.
//
//	service          runs the relay, consumers, job workers and endpoints
//	stores           runs a service on several databases or schemas
//	operate          adds a command line, with the operator commands
//	login            reads database credentials, and follows their rotation
//	console          serves the web console
//	binding          holds the handlers that a service runs
//	outbox           has enqueue options, errors and the relay
//	inbox            has consumers' options and middleware
//	jobs             has jobs' options, middleware and the runner
//	idempotency      has endpoints' middleware, clients and errors
//	payload          has the field types and JSON encoding of payloads
//	reconcile        finds rows that were written without their event
//	erase            removes one person's data
//	health           has probes for programs that do not use service
//
// Transports and telemetry:
//
//	publish/local, publish/webhook
//	publish/nats*, publish/kafka*, publish/rabbitmq*, publish/redis*
//	publish/sqs*, publish/pubsub*
//	registry*        encodes payloads for a Schema Registry
//	observe/prometheus*, observe/otel*
//
// Idempotent endpoints on a framework:
//
//	idempotency/grpc*, idempotency/connect*, idempotency/gin*, idempotency/echo*,
//	idempotency/connectv2*, idempotency/echov5*
//
// Test helpers:
//
//	outboxtest, jobs/jobstest, idempotency/idempotencytest, service/servicetest
//	outboxtest/postgrestest*, outboxtest/mysqltest*
//
// # Packages for extensions
//
// A new transport uses transport, subscribe and cloudevents, and is tested with
// outboxtest/conformance. Another telemetry library connects through metrics and tracing. Operator
// tools use the interfaces in outbox/storage.
//
// # Packages for generated code
//
// Applications do not need the packages below runtime/store, which are outside the compatibility
// promise. So are the compiler's packages gen and templates, and any other name that only generated
// code calls.
package outboxgen
