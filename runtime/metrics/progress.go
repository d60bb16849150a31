package metrics

// The metrics that show whether work is progressing. See docs/reference/metrics.md for who reports
// each.
var (
	MonitorUp = &Metric{"outboxgen_monitor_up", Gauge, nil,
		"1 if the process can reach its database, 0 otherwise."}
	ConsumerSeen = &Metric{"outboxgen_consumer_last_seen_seconds", Gauge, []string{"consumer"},
		"Unix time at which any process last ran the consumer, or 0."}
	ConsumerConnected = &Metric{"outboxgen_consumer_connected", Gauge, []string{"consumer"},
		"1 if this process has subscribed and the broker answers it, 0 otherwise."}
	ConsumerPaused = &Metric{"outboxgen_consumer_paused", Gauge, []string{"consumer"},
		"1 if the consumer is paused, 0 otherwise."}
	QueueSeen = &Metric{"outboxgen_queue_last_seen_seconds", Gauge, []string{"queue"},
		"Unix time at which any process last ran the queue, or 0."}
	QueuePaused = &Metric{"outboxgen_queue_paused", Gauge, []string{"queue"},
		"1 if the queue is paused, 0 otherwise."}
	RetryingJobs = &Metric{"outboxgen_retrying_jobs", Gauge, []string{"queue"},
		"Jobs that have failed, and wait for another attempt."}
	OldestRetryingJob = &Metric{"outboxgen_oldest_retrying_job_seconds", Gauge, []string{"queue"},
		"Age of the oldest job that keeps failing, also during its attempts."}
	OldestPostponedJob = &Metric{"outboxgen_oldest_postponed_job_seconds", Gauge, []string{"queue"},
		"Longest time since an unfinished job first snoozed or failed."}
	LastTick = &Metric{"outboxgen_schedule_last_tick_seconds", Gauge, []string{"type"},
		"Unix time of a schedule's last tick, or 0."}
	ScheduleOverdue = &Metric{"outboxgen_schedule_overdue", Gauge, []string{"type"},
		"1 if a tick is over a minute late or no worker has started the schedule, 0 otherwise."}
	SchedulePaused = &Metric{"outboxgen_schedule_paused", Gauge, []string{"type"},
		"1 if the schedule is paused, 0 otherwise."}
	PruningUp = &Metric{"outboxgen_pruning_up", Gauge, []string{"subject"},
		"1 if this process deletes expired rows, 0 if that is paused or failing."}
	WaitingMessages = &Metric{"outboxgen_waiting_messages", Gauge, []string{"consumer"},
		"Messages that wait in the database for a retry or for their key."}
	OldestWaiting = &Metric{"outboxgen_oldest_waiting_seconds", Gauge, []string{"consumer"},
		"Age of the oldest waiting message."}
	OldestFailing = &Metric{"outboxgen_oldest_failing_seconds", Gauge, []string{"consumer"},
		"Longest wait of a failing message that this process has left with the broker."}
	OldestRunning = &Metric{"outboxgen_oldest_running_seconds", Gauge, []string{"consumer"},
		"Time for which this process's longest current attempt at a message has been running."}
	BrokerProblems = &Metric{"outboxgen_broker_problems", Gauge, nil,
		"Known losses, and settings of the broker that can lose, reorder or stall events."}
	CredentialsRejected = &Metric{"outboxgen_credentials_rejected", Gauge, []string{"server"},
		"1 if the database or the broker rejects this process's credentials, 0 otherwise."}
	SequencesBehind = &Metric{"outboxgen_sequences_behind", Gauge, nil,
		"PostgreSQL sequences that are behind the rows of their tables."}
	CountIncomplete = &Metric{"outboxgen_count_incomplete", Gauge, []string{"subject"},
		"1 if this process's gauges cover only the first rows of a backlog, 0 otherwise."}
)

// The metrics of a service with several stores. Its other gauges combine those of all stores.
var (
	Stores = &Metric{"outboxgen_stores", Gauge, []string{"state"},
		"Stores that are starting, ready, idle, slow, down, unmigrated, refused or suspended."}
	StoreFailing = &Metric{"outboxgen_store_failing", Gauge, []string{"store"},
		"1 if the store is slow or takes no work. Only the first 20 that fail are named."}
	StoreMessages = &Metric{"outboxgen_store_messages", Gauge, []string{"consumer", "state"},
		"Unfinished messages in this process that are active, or wait for a suspended store."}
)
