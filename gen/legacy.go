package gen

import (
	"errors"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// checkLegacyDefaults refuses a project that still has the defaults of release 0.2, until its
// catalogue says that it has left them. The current defaults give some messages and jobs other
// stored values, so a project must never change to them silently.
func checkLegacyDefaults(c *catalogue.Catalogue, old *lock.Lock) error {
	isLegacy := old.IsLegacy()
	if c.LegacyDefaults != nil {
		isLegacy = *c.LegacyDefaults
	}
	if isLegacy {
		return errLegacyDefaults
	}
	return nil
}

var errLegacyDefaults = errors.New(
	`this project has the defaults of release 0.2, which are no longer supported. To leave them:
  1. If a handler of external events sends tx.Message.ID as an idempotency key, resolve its failing
     messages first, because that id can change. The inbox records both ids, so no effect repeats.
  2. With sql.Open behind PgBouncer, move custom settings from connect_query to ALTER ROLE ... SET.
  3. Set "unknown: park" on consumers of other services' events, unless you always start a release
     that handles a new event before that event is first published.
  4. Review the differences in outboxgen's CHANGELOG.md, write
     "legacy_defaults: false" in the catalogue, and generate again. A delayed job with a unique
     window can run twice during that deploy`)
