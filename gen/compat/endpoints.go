package compat

import (
	"strconv"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

const newEndpoint = "keep it, and add a new endpoint beside this one"

func (c *comparer) compareEndpoints() {
	for _, name := range keys(c.old.Endpoints, c.next.Endpoints) {
		old, before := c.old.Endpoints[name]
		next, now := c.next.Endpoints[name]
		d := declaration{c, "endpoints", name}
		if next.Route != old.Route {
			d.reportShadowedRoutes(next.Route)
		}
		switch {
		case !before:
			c.addCompatible([]string{"endpoints", name}, name, "adds endpoint "+name)
		case !now:
			if c.serves(old.Route) { // A rename is unsafe even after a deprecation.
				old.Deprecated = ""
			}
			d.reportRemoval(old.Deprecated, harm{diag.EndpointNoDelete, Topology | Source,
				"its keys belong to this name, so a retry under another name runs again",
				"keep the name until the endpoint is deprecated and no client calls it"})
		default:
			d.compareIdempotency(old, next)
			d.compareHTTP(old, next)
			d.compareErrors(old.Errors, next.Errors)
			d.compareEmits("emits", old.Emits, next.Emits)
			d.compareSafe("wait", plain(old.Wait), plain(next.Wait))
			d.compareSafe("isolation", old.Isolation, next.Isolation)
			d.compareSafe("timeout", plain(old.Timeout), plain(next.Timeout))
			d.compareSafe("finish.wait", plain(old.FinishWait), plain(next.FinishWait))
			d.compareSafe("deprecated", old.Deprecated, next.Deprecated)
		}
	}
}

// compareIdempotency compares the settings that decide whether a retry finds its stored response.
func (d declaration) compareIdempotency(old, next lock.Endpoint) {
	d.check("scope", old.Scope, next.Scope, true, harm{diag.EndpointSameScope, Storage,
		"stored keys are not found, so retries run again", newEndpoint})
	d.check("key", old.Key, next.Key, true, harm{diag.EndpointSameKey, Storage,
		"retries may be rejected or run again", newEndpoint})
	d.check("optional_key", strconv.FormatBool(old.OptionalKey),
		strconv.FormatBool(next.OptionalKey), old.OptionalKey, harm{diag.EndpointSameKey,
			NewReaders, "requests without a key get status 400",
			"keep it until every client sends a key"})
	d.check("ignore", list(old.Ignore), list(next.Ignore), true, harm{diag.EndpointSameIgnore,
		Storage, "fingerprints change, so retries get status 422", newEndpoint})
	d.check("ttl", plain(old.TTL), plain(next.TTL), duration(next.TTL) < duration(old.TTL),
		harm{diag.EndpointTTLNoShrink, Storage, "late retries run again",
			"keep it longer than any client retries"})
	d.check("finish", old.Finish, next.Finish, true, harm{diag.EndpointSameFinish, Storage | Source,
		"stored keys refer to another kind of result", newEndpoint})
}

// compareHTTP compares the settings that clients see.
func (d declaration) compareHTTP(old, next lock.Endpoint) {
	d.check("route", old.Route, next.Route, old.Route != "", harm{diag.EndpointSameRoute, Topology,
		"existing clients call the old route", newEndpoint})
	d.check("status", number(old.Status), number(next.Status), old.Route != "",
		harm{diag.EndpointSameResponse, wire, "clients and stored responses have the old status",
			newEndpoint})
	d.check("headers", list(old.Headers), list(next.Headers),
		len(without(old.Headers, next.Headers)) > 0,
		harm{diag.EndpointSameResponse, OldReaders, "replays lose a header", "keep storing it"})
	limit := func(key string, old, next int) {
		d.check(key, number(old), number(next), next < old, harm{diag.ConstraintTightened,
			NewReaders, "requests that used to succeed may fail", "keep the limit"})
	}
	limit("max_request_bytes", old.MaxRequestBytes, next.MaxRequestBytes)
	limit("max_response_bytes", old.MaxResponseBytes, next.MaxResponseBytes)
	for _, role := range []string{"request", "response"} {
		name := d.name + "." + role
		if old.Route == "" && d.c.oldBodies[name].role != "" && d.c.nextBodies[name].role == "" {
			d.c.reportLostName(d.at(role), name, "the struct for "+name)
		}
	}
}

func (d declaration) compareErrors(old, next map[string]lock.EndpointError) {
	for _, name := range keys(old, next) {
		a, b, key := old[name], next[name], "errors."+name
		if b.Status == 0 {
			d.c.reportLostName(d.at(key), d.name+"."+key, "error "+name+" of "+d.name)
			continue
		}
		d.check(key, errorText(a), errorText(b), a.Status != 0, harm{diag.EndpointSameResponse,
			wire, "clients and their retries get another answer", "declare a new error instead"})
	}
}

func errorText(e lock.EndpointError) string {
	if e.Store {
		return strconv.Itoa(e.Status) + " (stored)"
	}
	return number(e.Status)
}
