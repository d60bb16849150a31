package jobstore

import "context"

// Seeker finds jobs without reading a queue from the start. It takes no locks.
type Seeker interface {
	// Keys reads up to limit jobs of any queue and state, in order of key and starting after the
	// given key. It returns one Ref for each key, in any order. Seq is the key's first ready job in
	// queue, or 0 if there is none or a job of the key is running.
	Keys(ctx context.Context, queue, after string, limit int) ([]Ref, error)
	// Startable returns, in any order, the positions of those ready jobs among seqs that are due,
	// have c's priority and types, and follow no blocked job of their key.
	Startable(ctx context.Context, c Claim, seqs []int64) ([]Position, error)
	// LastReady returns the position of a key's last ready job, but no time in the future. It
	// returns the zero Position if there is no such job.
	LastReady(ctx context.Context, queue, key string) (Position, error)
	// Keyless reads a few thousand due jobs of c's priority after c.After. In order, it returns the
	// first few that have no key, and then the last job that it read, if there is room.
	Keyless(ctx context.Context, c Claim) ([]Candidate, error)
	// IndexReads returns a counter of the index entries that the transaction has read, including
	// those of deleted jobs. It returns -1 if the database has no such counter.
	IndexReads(ctx context.Context) (int64, error)
	// StillRunning returns the running jobs among seqs.
	StillRunning(ctx context.Context, seqs []int64) ([]int64, error)
}
