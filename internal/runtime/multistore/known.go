package multistore

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// knownStores remembers the name of every store until it is retired, so that a store which drops
// out of the list is noticed. A list often changes with a restart, so processes pass the names on
// in the database. Every store keeps a copy, because the next list may have any one of them.
// The zero value is ready to use.
type knownStores struct {
	mu    sync.Mutex
	names map[string]standing
	hash  string
	since int64 // see NameList
	// listsDiffer is set while a running process has another list, and so may be serving the stores
	// that this process has only heard of.
	listsDiffer bool
}

type standing int

const (
	neverSeen standing = iota
	inList
	leftList
	heardOf // another process has listed it
	wasRetired
)

func (s standing) isKnown() bool { return s != neverSeen && s != wasRetired }

// applyList records a list, and reports whether it retires a store that was known.
func (k *knownStores) applyList(all []stores.Location) (retires bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.names == nil {
		k.names, k.since = map[string]standing{}, time.Now().Unix()
	}
	for name, was := range k.names {
		if was == inList {
			k.names[name] = leftList
		}
	}
	hash := sha256.New()
	for _, l := range all {
		if l.Retired {
			retires = retires || k.names[l.Name].isKnown()
			k.names[l.Name] = wasRetired
		} else {
			k.names[l.Name] = inList
			fmt.Fprintln(hash, l.Name)
		}
	}
	k.hash = fmt.Sprintf("%.8x", hash.Sum(nil))
	return retires
}

func (k *knownStores) listHash() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.hash
}

func (k *knownStores) has(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.names[name].isKnown()
}

// missing returns the stores that are neither listed nor retired.
func (k *knownStores) missing() (names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, s := range k.names {
		if s == leftList || s == heardOf && !k.listsDiffer {
			names = append(names, name)
		}
	}
	return names
}

// exchange learns the names that a store records, and has the store record all known names. It
// reports whether that needed a write. Only the home has the current reports of other processes.
func (k *knownStores) exchange(
	ctx context.Context, store *parts.Store, isHome bool,
) (wrote bool, _ error) {
	rows, err := store.Processes.ListProcesses(ctx)
	if err != nil {
		return false, err
	}
	stored, err := ReadNames(ctx, store)
	if err != nil {
		return false, err
	}
	hash, listsDiffer := k.listHash(), false
	for _, row := range rows {
		p := survey.Process{Ago: row.Age}
		if json.Unmarshal([]byte(row.Report), &p) == nil && p.State() == "running" {
			listsDiffer = listsDiffer || p.Stores.List != "" && p.Stores.List != hash
		}
	}
	k.mu.Lock()
	k.listsDiffer = listsDiffer || k.listsDiffer && !isHome
	merged := k.merge(stored)
	k.mu.Unlock()
	if slices.Equal(merged.Names, stored.Names) && merged.Since == stored.Since &&
		stored.Age < presence.Keep/2 {
		return false, nil
	}
	return true, SaveNames(ctx, store, merged)
}

// merge adds the names of a stored row, and returns the row's new contents. The caller holds mu.
func (k *knownStores) merge(row NameList) NameList {
	// An old row may name stores that were retired later, so it counts only if it reaches further
	// back than the names that this process has.
	if row.Names != nil && row.Since < k.since {
		k.since = row.Since
	} else if row.Age >= presence.Keep {
		row.Names = nil
	}
	row.Since = k.since
	for _, name := range row.Names {
		if k.names[name] == neverSeen && validName.MatchString(name) {
			k.names[name] = heardOf
		}
	}
	row.Names = slices.DeleteFunc(slices.Sorted(maps.Keys(k.names)),
		func(name string) bool { return k.names[name] == wasRetired })
	return row
}
