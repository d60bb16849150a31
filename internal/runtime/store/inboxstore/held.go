package inboxstore

// Holds reports whether a consumer's policy for failures is PolicyHold.
func Holds(c *Config) bool {
	return c.OnFailure == PolicyDefault || c.OnFailure == PolicyHold
}

// IsHeld reports whether d blocks its key, and is handled again only if an operator replays it.
func IsHeld(c *Config, d *DeadMessage) bool {
	return Holds(c) && d.Blocking && !d.Waiting()
}
