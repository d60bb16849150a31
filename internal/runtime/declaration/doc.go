// Package declaration has the types in which generated code describes a catalogue's jobs, endpoints
// and handlers. Packages jobs, idempotency and binding give them public names. Their fields stand
// here because they follow the generator from release to release, and no application sets them.
package declaration
