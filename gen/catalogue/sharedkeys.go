package catalogue

import "github.com/outboxgen/outboxgen/gen/diag"

const sharedKeyHelp = "true: the key names something that all tenants share; default false"

// UnstatedKey is an ordering key of a scoped catalogue whose event or job has no shared_key.
type UnstatedKey struct {
	Owner string   // the event or job, such as order.placed@1
	Pos   diag.Pos // of the key's value
}

// HasTenantKey reports whether the key of an own or imported event belongs to the tenant that the
// catalogue's scope names.
func (c *Catalogue) HasTenantKey(e *Event) bool {
	producer := c
	if e.Import != nil {
		producer = e.Import.Contract
	}
	return c.Scope != "" && producer.Scope == c.Scope &&
		len(e.Key) > 0 && !e.SharedKey && !e.External
}

// keyOwner is a version of an event or job, with what it says about its key.
type keyOwner struct {
	name, typeName         string // without and with the version
	keyWord, sharedKeyWord word
	isShared               bool
	isOrdered              bool
	isExternal             bool
}

// resolveSharedKeys checks each use of shared_key, and sets UnstatedKeys.
func (k *checker) resolveSharedKeys() {
	var events, jobs []keyOwner
	for _, e := range k.eventDrafts {
		if e.valid {
			events = append(events, keyOwner{
				name: e.Name, typeName: e.TypeName(), keyWord: e.keyWord,
				sharedKeyWord: e.sharedKeyWord, isShared: e.SharedKey,
				isOrdered: e.Ordering != OrderingNone, isExternal: e.External,
			})
		}
	}
	for _, j := range k.jobDrafts {
		if j.valid {
			jobs = append(jobs, keyOwner{
				name: j.Name, typeName: j.TypeName(), keyWord: j.keyWord,
				sharedKeyWord: j.sharedKeyWord, isShared: j.SharedKey, isOrdered: true,
			})
		}
	}

	k.resolveKeyOwners(events)
	k.resolveKeyOwners(jobs)
}

func (k *checker) resolveKeyOwners(owners []keyOwner) {
	firstVersions := map[string]keyOwner{}
	for _, o := range owners {
		if o.sharedKeyWord.isSet() {
			k.checkSharedKeyApplies(o)
		}
		if k.Scope == "" || o.isExternal || !o.keyWord.isSet() {
			continue
		}

		if o.isOrdered && !o.sharedKeyWord.isSet() {
			k.UnstatedKeys = append(k.UnstatedKeys, UnstatedKey{o.typeName, o.keyWord.pos})
		}
		switch first, isKnown := firstVersions[o.name]; {
		case !isKnown:
			firstVersions[o.name] = o
		case first.isShared && !o.isShared:
			k.reportPartlySharedKey(first, o)
		case o.isShared && !first.isShared:
			k.reportPartlySharedKey(o, first)
		}
	}
}

// checkSharedKeyApplies reports a shared_key that would have no effect.
func (k *checker) checkSharedKeyApplies(o keyOwner) {
	pos := o.sharedKeyWord.pos
	switch {
	case o.isExternal:
		k.add(diag.New(diag.KeyUnknown, pos, "an external event cannot have shared_key").
			WithHelp("remove it: external events have no tenant, so their keys are always shared"))
	case !o.keyWord.isSet():
		k.add(diag.New(diag.KeyMissing, pos, "shared_key requires a key").
			WithHelp("add key: to %s, or remove shared_key", o.typeName))
	case !k.scopeWord.isSet() || k.scopeWord.text == noScope:
		k.add(diag.New(diag.KeyMissing, pos, "shared_key needs a header under scope").
			WithHelp("name the tenant's header, as in scope: tenant; or remove shared_key, " +
				"because all keys are shared without a scope"))
	}
}

// reportPartlySharedKey reports two versions of which only one shares its key. Consumers decide by
// an event's name whose key it is, and all versions describe the same thing.
func (k *checker) reportPartlySharedKey(shared, other keyOwner) {
	k.add(diag.New(diag.KeyMissing, other.keyWord.pos,
		"the key of %s belongs to a tenant, but tenants share that of %s",
		other.typeName, shared.typeName).
		WithHelp("give all versions of %s the same shared_key", other.name).
		WithRelated(shared.sharedKeyWord.pos, "shared here"))
}
