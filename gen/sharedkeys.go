package gen

import (
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// askAboutSharedKeys returns an error at the keys without shared_key, if the last run's code
// ordered every key across tenants. The default would otherwise loosen such an order silently. The
// next lock has Model.TenantKeys, so the question is asked only once.
func askAboutSharedKeys(c *catalogue.Catalogue, old *lock.Lock) diag.List {
	if !old.Model.SharedAllKeys() || len(c.UnstatedKeys) == 0 {
		return nil
	}

	first := c.UnstatedKeys[0]
	d := diag.New(diag.KeyMissing, first.Pos,
		"%s needs the key \"shared_key\" for this upgrade: an ordering key now belongs to its "+
			"tenant, so equal keys of different tenants are no longer ordered", first.Owner).
		WithHelp("add shared_key: false if each tenant has its own values, such as invoice " +
			"numbers; add shared_key: true to keep one order for something that tenants share, " +
			"such as a stock level. After the next generate, false is the default")
	for _, k := range c.UnstatedKeys[1:] {
		d = d.WithRelated(k.Pos, "%s needs it too", k.Owner)
	}
	return diag.List{d}
}
