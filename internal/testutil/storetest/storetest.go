// Package storetest lets a test change what some of a store's operations do.
//
// A wrapper embeds a [Store], overrides operations, and has the runtime use them with one method:
//
//	type failingRead struct{ *storetest.Store }
//
//	func (s failingRead) Parts() storage.Parts { return s.ReplacedBy(s) }
//
// Without that method, the runtime gets the parts of the embedded store, and calls no override.
package storetest

import (
	"context"
	"fmt"
	"reflect"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Store has the operations of all of a store's parts as its own methods.
type Store struct {
	eventstore.Relay
	eventstore.Operator
	eventstore.NamedStore
	eventstore.ProcessStore
	eventstore.DueFinder
	eventstore.CaptureStore
	eventstore.Copier
	consumerstore.LoneMessages
	keystore.RecentKeys
	parts.Delays
	inboxPart
	keysPart
	erasurePart

	parts *parts.Store
}

// An embedded field has the name of its type, and these types have the same names.
type (
	inboxPart   = consumerstore.Store
	keysPart    = keystore.Store
	erasurePart = erasestore.Source
)

// Of returns the operations of a store, which may itself be a wrapper.
func Of(store parts.Holder) *Store {
	p := parts.Of(store)
	return &Store{
		p.Relay, p.Operator, p.Named, p.Processes, p.DueFinder, p.Capture, p.Copier, p.Lone,
		p.RecentKeys, p.Delays, p.Inbox, p.Keys, p.Erasure, p,
	}
}

// Parts returns the unchanged parts.
func (s *Store) Parts() storage.Parts { return s.parts }

// ReplacedBy returns a copy of the parts in which a wrapper of s has taken the place of each.
func (s *Store) ReplacedBy(wrapper any) *parts.Store { return Replace(s, wrapper) }

// Replace returns a copy of a store's parts. The wrapper takes the place of each part that the
// store has and the wrapper implements.
func Replace(store parts.Holder, wrapper any) *parts.Store {
	p := *parts.Of(store)
	replace(&p.Relay, wrapper)
	replace(&p.Operator, wrapper)
	replace(&p.Named, wrapper)
	replace(&p.Processes, wrapper)
	replace(&p.DueFinder, wrapper)
	replace(&p.Capture, wrapper)
	replace(&p.Copier, wrapper)
	replace(&p.Lone, wrapper)
	replace(&p.RecentKeys, wrapper)
	replace(&p.Delays, wrapper)
	replace(&p.Inbox, wrapper)
	replace(&p.Keys, wrapper)
	replace(&p.Erasure, wrapper)
	return &p
}

// replace panics if the wrapper has a method for each of the part's, and yet is not a Part. An
// override then has the wrong signature, and the test would run without it.
func replace[Part any](part *Part, wrapper any) {
	if any(*part) == nil {
		return
	}
	if implemented, ok := wrapper.(Part); ok {
		*part = implemented
		return
	}

	kind := reflect.TypeFor[Part]()
	for method := range kind.Methods() {
		if _, found := reflect.TypeOf(wrapper).MethodByName(method.Name); !found {
			return
		}
	}
	panic(fmt.Sprintf("storetest: a method of %T has another signature than in %v", wrapper, kind))
}

// WithoutLoneMessages returns a copy of a store's parts that lacks the joint statements for lone
// messages, which would bypass a wrapper's overrides of the single ones.
func WithoutLoneMessages(store parts.Holder) *parts.Store {
	p := *parts.Of(store)
	p.Lone = nil
	return &p
}

// WithJobs returns a copy of a store's parts that has other operations on jobs.
func WithJobs(store parts.Holder, db jobstore.DB) *parts.Store {
	p := *parts.Of(store)
	p.Jobs = db
	return &p
}

// WithCatalogue returns a copy of a store's parts whose declarations are the methods of catalogue.
func WithCatalogue(store parts.Holder, catalogue any) *parts.Store {
	p := *parts.Of(store)
	p.Catalogue = catalogue
	return &p
}

// InsertEvents enqueues encoded events in tx, so that a test can write rows which its catalogue
// cannot produce.
func (s *Store) InsertEvents[Tx any](ctx context.Context, tx Tx, rows []storage.Row) error {
	return s.parts.Lister.(*sqlstore.Store).InsertEvents(ctx, tx, rows)
}

// InsertRows is InsertEvents in a transaction of its own.
func (s *Store) InsertRows(ctx context.Context, rows []storage.Row) error {
	_, err := s.InTx(ctx, inboxstore.InTxParams[any]{
		Run: func(tx any) error { return s.InsertEvents(ctx, tx, rows) },
	})
	return err
}

// Inbox is an inbox.Store, and also a service.Store.
type Inbox[Tx any] struct{ *parts.Store }

// Typed lets inbox.New accept a wrapper, whose transactions have type Tx.
func Typed[Tx any](store parts.Holder) Inbox[Tx] { return Inbox[Tx]{parts.Of(store)} }

// InTx calls that of the store's part.
func (s Inbox[Tx]) InTx(
	ctx context.Context, p inboxstore.InTxParams[Tx],
) (inboxstore.InTxResult, error) {
	run := func(tx any) error {
		typed, _ := tx.(Tx) // a store in memory may have no transaction
		return p.Run(typed)
	}
	return s.Store.Inbox.InTx(ctx, inboxstore.InTxParams[any]{Options: p.Options, Run: run})
}

// Use is the generated Store.Use, for a store whose static type lacks it.
func Use[Tx any](
	store parts.Holder, middleware func(context.Context, Tx, func(context.Context) error) error,
) {
	parts.Of(store).Use(func(ctx context.Context, tx any, next func(context.Context) error) error {
		return middleware(ctx, tx.(Tx), next)
	})
}
