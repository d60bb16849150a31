package operate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func tenantFlag(c *call) {
	c.textFilter(&c.args.selection.tenant, "tenant",
		"select by `tenant`, if the catalogue has a scope")
}

func allTenantsFlag(c *call) {
	c.flags.BoolVar(&c.args.selection.allTenants, "all-tenants", false,
		"let --key select the rows of several tenants")
}

// selectedHeader returns the filter for --tenant or --header.
func (c *call) selectedHeader() (h storage.Header, err error) {
	switch s := c.args.selection; {
	case s.tenant != "" && s.allTenants:
		return h, errors.New("--tenant and --all-tenants cannot be combined")
	case s.tenant != "" && s.header != "":
		return h, errors.New("--tenant and --header cannot be combined")
	case s.tenant != "":
		if h, err = operation.TenantsOf(c.Store).Filter(s.tenant); err != nil {
			err = fmt.Errorf("--tenant: %w", err)
		}
	case s.header != "":
		if h, err = operation.PropagatedBy(c.Store).Parse(s.header); err != nil {
			err = fmt.Errorf("--header: %w", err)
		}
	}
	return h, err
}

// maxNamedTenants limits the tenants that an error names.
const maxNamedTenants = 5

// checkTenants refuses a change whose key selects the rows of several tenants, because equal keys
// usually name different things. If the key selects one tenant's rows, it names that tenant.
func (c *call) checkTenants(selectRows func() ([]operation.Row, error)) error {
	s, tenants := c.args.selection, operation.TenantsOf(c.Store)
	isChosen := s.tenant != "" || s.allTenants || len(c.args.positional) > 0
	if selectRows == nil || !tenants.Exist() || s.filter.Key == "" || isChosen {
		return nil
	}
	rows, err := selectRows()
	found := tenants.Among(rows)
	if err != nil || len(found) == 0 {
		return err
	}
	if len(found) == 1 {
		if found[0] != "" {
			fmt.Fprintf(c.Stderr, "The selected rows belong to the tenant %q.\n", found[0])
		}
		return nil
	}

	var names []string
	for _, tenant := range found[:min(len(found), maxNamedTenants)] {
		if tenant == "" {
			names = append(names, "rows without a tenant")
		} else {
			names = append(names, strconv.Quote(tenant))
		}
	}
	if len(found) > len(names) {
		names = append(names, fmt.Sprint(len(found)-len(names), " more"))
	}
	return fmt.Errorf("%s: several tenants have this key (%s); add --tenant or --all-tenants",
		c.command.name, strings.Join(names, ", "))
}

// tenantListing is a listing that has a column of tenants if the catalogue has a scope.
type tenantListing struct {
	*listing
	tenants operation.Tenants
}

// tenantColumn is the index of that column, which follows the ids.
const tenantColumn = 1

func (c *call) newTenantListing(heading ...any) tenantListing {
	tenants := operation.TenantsOf(c.Store)
	if tenants.Exist() {
		heading = slices.Insert(heading, tenantColumn, "TENANT")
	}
	return tenantListing{c.newListing(heading...), tenants}
}

// addOf prints one of a tenant's rows, as listing.add does.
func (l tenantListing) addOf(tenant string, object any, cells ...any) {
	if l.tenants.Exist() {
		cells = slices.Insert(cells, tenantColumn, any(cmp.Or(shorten(tenant, 40), "-")))
	}
	l.add(object, cells...)
}

// tenantOf returns the tenant of a single row, or "".
func (c *call) tenantOf(typeName string, headers map[string]string) string {
	return operation.TenantsOf(c.Store).Of(typeName, headers)
}
