// Package idempotency applies a request once, however often it arrives. The idempotency key, the
// handler's writes and the response commit in one transaction, and retries get the stored response.
//
// The names that only generated code calls are outside the compatibility promise.
//
// An application uses the code that is generated for a catalogue's endpoints, which has typed forms
// of these functions:
//
//   - [Handler] serves an endpoint whose request and response the catalogue declares, and [Client]
//     calls it.
//   - [Middleware] wraps an existing HTTP handler, which gets its transaction from [TxFrom]. The
//     modules gin, echo, grpc and connect below this package adapt it to those frameworks.
//   - [Do] works with any other transport.
//
// An application also needs these names:
//
//   - [KeyHeader] is the header in which a caller sends the key, and [WithKey] sets a client's key.
//   - [Error] is an error that the catalogue declares, and [ResponseHeader] adds to a response.
//   - [CallError] and [Problem] are the errors that a client returns.
//   - [Request], [JSON] and [Bytes] describe a request to Do.
//
// The other names are for generated code and the frameworks' adapters. docs/guides/endpoints.md is
// the guide, and the shop has [runnable examples] with generated code.
//
// [runnable examples]: https://pkg.go.dev/github.com/outboxgen/outboxgen/examples/shop
package idempotency

// Design notes for maintainers.
//
// # Stored keys
//
// HKDF over the endpoint, scope and key yields the row's id, an HMAC-SHA-256 key for the content's
// fingerprint, and an AES-GCM key for the response. There is no secret to manage.
//
// A request tries a lock, then reads the key, runs the handler and inserts the key last. The lock
// only saves work; the primary key prevents a second commit. It is an advisory lock of the
// transaction on PostgreSQL, and GET_LOCK on MySQL. On SQLite it is held in the process, before the
// write lock. PostgreSQL frees the key of a frozen process a second after the timeout. On MySQL and
// SQLite, the key is inserted before the handler runs, with an error as its response, in case the
// handler commits.
//
// Relays delete expired keys every minute. Endpoints also delete up to 1,000 after every 100 new
// keys, or after the first in a minute, so a service needs no relay.
//
// A key with finish is stored with its job's id in endpoint, and an expiry 200 years too late. Once
// ttl has passed, a sweep or a retry reads the job and corrects the expiry. A relay's role
// therefore needs SELECT on job.
//
// # Tenants
//
// If the catalogue has a scope, a key is stored under its tenant's own id, which is a hash of the
// id above and the tenant. That row, its lock and its primary key alone decide whether a tenant's
// request has run, so no other tenant can affect the answer.
//
// Replicas of 0.9, and those whose catalogue has no scope yet, know only the id above, which all
// tenants share. A request that has locked its own id and found no row therefore tries the lock of
// the shared id too, in the same transaction. If it gets the lock, it reads the shared row:
//
//   - A live row without is_copy comes from such a replica. It names no tenant, and is replayed.
//   - A live copy belongs to another tenant. The request runs, and stores only its own row.
//   - Otherwise the request runs, and also stores a copy of its row there, for such replicas.
//
// A request that runs announces itself with a third lock. If the shared id is locked and announced,
// another tenant is running, so the request runs at once without a copy. Without an announcement,
// the holder may be running this very request. The request then tries again for up to a second,
// which is ample for a tenant to announce itself, and gets 409 after that.
//
// One row that names its tenant would take less space than two. However, a tenant's key could then
// be under either id, no primary key would prevent a second commit, and no later release could stop
// reading the shared id.
//
// # Requests
//
// The key may be quoted or bare, and is looked up before the request is validated. JSON may be
// nested up to 128 levels. A request with a Content-Type and an empty body of unknown length is
// refused, because earlier middleware may have drained it.
//
// A waiting duplicate holds no connection. The timeout excludes the wait for a connection, which
// ends after 10 s or the timeout, whichever is longer.
