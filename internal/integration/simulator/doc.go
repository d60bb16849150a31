// Package simulator tests the README's guarantees with random services and random plans.
//
// A seed chooses a service and a plan of traffic, faults, deploys and operator commands. The plan
// runs on whole replicas, and then an operator repairs everything and follows the advice of the
// status command. The checks know the guarantees, and nothing of any particular fault:
//
//   - once: no event has two effects, and a rolled-back event has none.
//   - order: an event passes an earlier one of its key only if one of the two was parked,
//     discarded or ignored.
//   - progress: an event or replay starts promptly, unless it is behind a faulty one of its key.
//   - attempts: a message is charged only for its own failures, and is not parked without a cause.
//   - deadline: no handler gets more than the configured timeout, and no delay ends early.
//   - command: no handler starts for a message that was parked or discarded, or during a pause.
//   - visible: stalled work appears in status and raises a shipped alert within 15 minutes.
//   - quiet: a healthy service reports nothing.
//   - resolved: after the repairs, every event is applied, discarded or ignored.
//
// On SQLite, plans run in simulated time; package simulate describes the traps. On PostgreSQL and
// MySQL they run in real time, where a busy machine can delay or repeat any delivery. Those runs
// check only what holds at any speed: once, order, resolved, the handler's timeout, and that a
// discarded message is not applied. The order of goroutines and the retry delays are random, so a
// seed that failed may pass when it is repeated. docs/testing.md lists the commands.
package simulator
