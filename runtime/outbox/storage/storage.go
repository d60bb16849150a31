// Package storage names a generated store, and the parameters of the methods with which a program
// counts its backlog and manages its dead letters.
//
// The store's other methods serve the runtime, and are outside the compatibility promise.
package storage

import (
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Store is any generated store, or a wrapper that embeds one.
type Store = storage.Store

// Operator is the part of a generated store that lists, replays, edits and discards dead letters.
type Operator = storage.Operator

// ID identifies an event. It is the same type as outbox.ID.
type ID = storage.ID

// Message is an event as it is stored and published. It is the same type as outbox.Message.
type Message = storage.Message

// DeadLetter is an event that the relay gave up on, with its attempts and its last error.
type DeadLetter = storage.DeadLetter

// The parameters and results of the store's methods with the same names.
type (
	CountBacklogParams = storage.CountBacklogParams
	CountBacklogResult = storage.CountBacklogResult

	ListDeadLettersParams = storage.ListDeadLettersParams
	ListDeadLettersResult = storage.ListDeadLettersResult

	ReplayDeadLettersParams = storage.ReplayDeadLettersParams
	ReplayDeadLettersResult = storage.ReplayDeadLettersResult

	DiscardDeadLettersParams = storage.DiscardDeadLettersParams
	DiscardDeadLettersResult = storage.DiscardDeadLettersResult

	EditDeadLetterParams = storage.EditDeadLetterParams
	EditDeadLetterResult = storage.EditDeadLetterResult
)

// Generated code uses these types on every engine. They are outside the compatibility promise.
type (
	Doorbell = storage.Doorbell
	Version  = storage.FeatureVersion
	Erasable = erasestore.Type
	Subject  = erasestore.Subject
)
