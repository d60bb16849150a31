// Package consumerstore says what an inbox needs of a database, and has the values that they
// exchange. Those that programs name are in runtime/inbox/inboxstore.
package consumerstore
