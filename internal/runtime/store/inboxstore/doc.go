// Package inboxstore is the contract between an inbox and its database, and between an inbox and
// the code that runs it. Generated stores and their adapters depend on this package, so that a
// service without consumers does not import the inbox itself.
//
// Programs use a few of these types through their aliases in package inbox. The other names are
// outside the compatibility promise.
package inboxstore
