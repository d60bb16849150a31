package operation

import (
	"context"
	"errors"
	"regexp"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The adapters' refusals all wrap storage.ErrUnusable, and differ only in their text.
var (
	imitation = regexp.MustCompile(
		`(CockroachDB|YugabyteDB) is not supported|version is \S*(TiDB|Vitess)`)
	otherService = regexp.MustCompile(`the tables belong to the service `)
)

// IsImitation reports whether Inspect has refused a server that only imitates PostgreSQL or MySQL.
func IsImitation(err error) bool { return isRefusal(err, imitation) }

// IsOtherService reports whether Inspect has refused the tables of another service.
func IsOtherService(err error) bool { return isRefusal(err, otherService) }

func isRefusal(err error, text *regexp.Regexp) bool {
	return errors.Is(err, storage.ErrUnusable) && text.MatchString(err.Error())
}

// CheckServer returns an error only if IsImitation is true of it. The tables need not exist.
func CheckServer(ctx context.Context, o storage.Operator) error {
	if _, err := o.Inspect(ctx, storage.InspectParams{}); IsImitation(err) {
		return err
	}
	return nil
}
