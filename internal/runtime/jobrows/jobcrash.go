package jobrows

// This file defines the traces that a crash leaves in a job's row. Runners write them, and
// the operators' tools read them to name the jobs that may be killing their process.

const (
	// CrashError is the stored error of a job whose lease has expired.
	CrashError = "the lease expired: the process stopped, or the handler ignored its timeout"
	// Priority is the stored priority of a suspect: a job whose lease has expired twice in a row,
	// or before its last attempt. The job keeps that priority until an attempt ends.
	Priority = 1
)
