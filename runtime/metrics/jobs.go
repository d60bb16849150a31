package metrics

// The metrics of job runners. Every runner reports the gauges for the whole of its queues.
var (
	JobAttempts = &Metric{"outboxgen_job_attempts_total", Counter,
		[]string{"queue", "type", "outcome"},
		"Job attempts by outcome: done, retried, snoozed, released, dead, cancelled or lost."}
	JobsExpired = &Metric{"outboxgen_jobs_expired_total", Counter, []string{"queue"},
		"Jobs recovered after their lease expired."}
	JobTime = &Metric{"outboxgen_job_seconds", Histogram, []string{"queue", "type"},
		"Duration of a job attempt."}
	JobWait = &Metric{"outboxgen_job_wait_seconds", Histogram, []string{"queue"},
		"Time from a job being due to its claim."}
	Jobs = &Metric{"outboxgen_jobs", Gauge, []string{"queue", "state"},
		"Jobs that are ready, delayed, retrying, blocked, running, dead or cancelled."}
	OldestJob = &Metric{"outboxgen_oldest_job_seconds", Gauge, []string{"queue"},
		"Longest wait of a job that is due."}
	NextTick = &Metric{"outboxgen_schedule_next_tick_seconds", Gauge, []string{"type"},
		"Unix time of a schedule's next tick."}
	DroppedTicks = &Metric{"outboxgen_schedule_dropped_ticks_total", Counter, []string{"type"},
		"Ticks that were missed, or were duplicates of a unique job."}
)
