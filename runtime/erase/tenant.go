package erase

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// chooseTenant sets e.Tenant, which stays empty if the erasure covers all rows.
func (e *eraser) chooseTenant(ctx context.Context) error {
	header := e.store.Scope.Header
	switch {
	case e.Tenant != "" && e.AllTenants:
		return errors.New("choose either one tenant or all tenants")
	case e.Tenant != "" && header == "":
		return errors.New("a tenant was named, but the catalogue has no scope")
	case e.AllTenants, header == "":
		return nil
	}

	e.Tenant = cmp.Or(e.Tenant, outbox.HeaderFromContext(ctx, header))
	if e.Tenant == "" {
		return errors.New("the catalogue has a scope, and tenants may use the same id; add " +
			"--tenant or --all-tenants, or in Go set Options.Tenant or Options.AllTenants")
	}
	return nil
}

// isOutsideTenant reports whether the erasure must leave a row alone because it is not known to
// belong to the tenant. If the row may be the person's all the same, it is added to the report.
func (e *eraser) isOutsideTenant(r *candidate, owner owner) bool {
	if e.Tenant == "" {
		return false
	}
	scope := e.store.Scope
	switch tenant := r.header(scope.Header); {
	case tenant != "":
		return tenant != e.Tenant
	case r.isClearedEvent(), r.isClearedJob(): // an erasure has removed the tenant with the data
		return false
	case scope.FirstTenant != "":
		return scope.FirstTenant != e.Tenant
	}

	if owner == person || owner == mentioned {
		e.mention(r, Tenantless)
	}
	return true
}

// header returns one of a row's headers, or "" if the row lacks it or its headers are unreadable.
func (r *candidate) header(name string) string {
	switch {
	case r.message != nil:
		return r.message.Headers[name]
	case r.table == erasestore.Jobs:
		return jobrows.ValuesOf(string(r.Headers))[name]
	}
	var headers map[string]string
	_ = json.Unmarshal(r.Headers, &headers)
	return headers[name]
}
