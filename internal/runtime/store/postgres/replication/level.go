package replication

// IsWeak is an SQL condition which holds if the session's commits wait for less than the disk and
// any synchronous standby.
const IsWeak = "pg_catalog.current_setting('synchronous_commit') IN ('off', 'local')"

// IsWeakLevel is IsWeak for a value of synchronous_commit.
func IsWeakLevel(level string) bool { return level == "off" || level == "local" }

// RaiseIfWeak makes the commit of its transaction durable. It never lowers the setting.
const RaiseIfWeak = "SELECT pg_catalog.set_config('synchronous_commit', 'on', true) WHERE " + IsWeak

// Raise is RaiseIfWeak for a session that is known to be weak. It takes no snapshot, so a
// transaction can still choose its isolation level afterwards.
const Raise = "SET LOCAL synchronous_commit = on"

// ShowLevel reads the argument of IsWeakLevel. It takes no snapshot either.
const ShowLevel = "SHOW synchronous_commit"
