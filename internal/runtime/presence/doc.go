// Package presence records which processes of a service are running, which events they handle and
// which consumers are paused. During a rolling deploy, this keeps one release from acknowledging an
// event that only the other release wants.
//
// The records borrow rows of tables that have another purpose, and replicas of release 0.8 read
// and write them there. Every encoding here is therefore a stored format. Give new state a column
// or table instead.
//
// # Notices
//
// A notice concerns one consumer. It is a row of inbox_attempt under the name KIND:CONSUMER, which
// no consumer can have. Renewing a notice adds one to the row's count of failures. notices.go lists
// the kinds, and [Notices] reads and writes them.
//
// # Rosters
//
// The webhook and local transports deliver each event to one replica for all its consumers. Each
// replica therefore announces its consumers, and refuses an event while another replica has a
// further consumer for it; see [Roster]. Announcements and the reports of processes are rows of
// outbox_relay, which are marked as expired so that no release counts them as relays.
//
// With several stores, a replica announces its consumers in every store, and reads the store in
// which it is about to work. Replicas therefore meet if their lists have any store in common. An
// announcement found in one store counts in all, since the other replica may be about to open the
// rest.
//
// A replica reads the rosters at most once a second. A replica with a further consumer therefore
// waits a second after announcing it, before it delivers anything or is ready.
package presence
