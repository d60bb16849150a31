package catalogue

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
	"github.com/outboxgen/outboxgen/internal/cron"
)

const (
	maxWorkers    = 10_000
	maxQueueLimit = 1_000_000
	maxJobTimeout = 30 * 24 * time.Hour
)

// dottedPattern matches the names of jobs and endpoints.
var dottedPattern = regexp.MustCompile(
	`^[a-z][a-z0-9]*(_[a-z0-9]+)*(\.[a-z][a-z0-9]*(_[a-z0-9]+)*)*$`)

var (
	priorities  = []string{"high", "normal", "low"}
	missedTicks = []string{"last", "skip", "all"}
)

type jobDraft struct {
	*Job
	valid                     bool
	args, result              *typeDraft // result is nil if it has no fields
	queueWord, keyWord        word
	sharedKeyWord             word // the key itself
	subjectWords              []word
	uniqueWords, emittedNames []word
	deadEmittedNames          []word
	schedulePos, timeoutPos   diag.Pos
}

var queueTable = table[Queue]{what: "a queue", keys: []key[Queue]{
	{"doc", kindText, false, "a description of the queue",
		func(_ *decoder, p source.Pair, q *Queue) { q.Doc = text(p.Value) }},
	{"workers", kindInteger, false, "how many jobs each process runs at once; default 8",
		func(d *decoder, p source.Pair, q *Queue) { d.integer(p, 1, maxWorkers, &q.Workers) }},
	{"limit", kindInteger, false, "how many jobs run at once across all processes",
		func(d *decoder, p source.Pair, q *Queue) { d.integer(p, 1, maxQueueLimit, &q.Limit) }},
	{"rate", kindText, false, "how many attempts start per period in all processes, such as 100/1m",
		(*decoder).rate},
	{"dead_retention", kindSpan, false, "how long dead jobs are kept; without it, until discarded",
		func(d *decoder, p source.Pair, q *Queue) {
			d.duration(p, time.Second, MaxRetention, &q.DeadRetention)
		}},
	{"cancelled_retention", kindSpan, false,
		"how long cancelled jobs are kept; without it, as long as dead jobs",
		func(d *decoder, p source.Pair, q *Queue) {
			d.duration(p, time.Second, MaxRetention, &q.CancelledRetention)
		}},
}}

func (d *decoder) rate(p source.Pair, q *Queue) {
	count, period, _ := strings.Cut(p.Value.Text, "/")
	n, _ := strconv.Atoi(count)
	per, err := parseSpan(period)
	if err != nil || n < 1 || n > maxQueueLimit || per < time.Second || per > maxJobTimeout {
		d.add(diag.New(diag.ValueUnknown, p.Value.Pos, "invalid rate %q", p.Value.Text).
			WithHelp("write 1 to 1000000 attempts and a period from 1s to 720h, such as 100/1m"))
		return
	}
	q.Rate, q.RatePer = n, per
}

func (d *decoder) queues(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		q := &Queue{Name: entry.Key.Text, Pos: entry.Key.Pos}
		if d.named(diag.JobName, wordOf(entry.Key), snakePattern.MatchString(q.Name), "a queue",
			snakeHelp(q.Name)) {
			q.GoName = d.camel(q.Name)
		}
		if d.fitsAs(entry, kindMapping, "a queue, such as {workers: 8}") {
			queueTable.decode(d, entry.Value, entry.Key.Pos, q)
		}
		c.Queues = append(c.Queues, q)
	}
}

var jobTable = table[jobDraft]{what: "a job", keys: []key[jobDraft]{
	{"doc", kindText, false, "a description of the job",
		func(_ *decoder, p source.Pair, j *jobDraft) { j.Doc = text(p.Value) }},
	{"queue", kindText, false, "its queue; without it, the queue named default, or the first one",
		func(_ *decoder, p source.Pair, j *jobDraft) { j.queueWord = wordOf(p.Value) }},
	{"args", kindMapping, false, "the fields of its arguments",
		func(d *decoder, p source.Pair, j *jobDraft) { j.args.fieldDrafts = d.fields(p.Value) }},
	{"result", kindMapping, false, "the fields of its result",
		func(d *decoder, p source.Pair, j *jobDraft) {
			if len(p.Value.Pairs) > 0 {
				j.result = newBody(j.TypeName(), "result", j.Stem+"Result", j.Pos, j.valid)
				j.result.fieldDrafts = d.fields(p.Value)
			}
		}},
	{"transaction", kindBool, false, "false: the handler holds no connection until it completes",
		func(_ *decoder, p source.Pair, j *jobDraft) { j.Transaction = p.Value.Text == "true" }},
	{"isolation", kindText, false, isolationHelp,
		func(d *decoder, p source.Pair, j *jobDraft) {
			d.choose(p, isolations, &j.Isolation)
		}},
	{"timeout", kindSpan, false, "how long an attempt may take; default 1m",
		func(d *decoder, p source.Pair, j *jobDraft) {
			j.timeoutPos = p.Value.Pos
			d.duration(p, time.Millisecond, maxJobTimeout, &j.Timeout)
		}},
	{"retry", kindMapping, false, "the number of attempts and the delay between them",
		func(d *decoder, p source.Pair, j *jobDraft) {
			retryTable.decode(d, p.Value, p.Key.Pos, &j.Retry)
		}},
	{"key", kindText, false, "the argument whose jobs run one at a time, in order",
		func(_ *decoder, p source.Pair, j *jobDraft) { j.keyWord = wordOf(p.Value) }},
	{"shared_key", kindBool, false, sharedKeyHelp,
		func(_ *decoder, p source.Pair, j *jobDraft) {
			j.SharedKey, j.sharedKeyWord = p.Value.Text == "true", wordOf(p.Key)
		}},
	{"on_failure", kindText, false,
		"whether later jobs of its key wait behind a dead job: hold (the default) or park",
		func(d *decoder, p source.Pair, j *jobDraft) {
			d.choose(p, jobFailurePolicies, &j.OnFailure)
		}},
	{"subject", kindTexts, false, subjectHelp,
		func(d *decoder, p source.Pair, j *jobDraft) { j.subjectWords = d.subjects(p) }},
	{"unique", kindMapping, false, "when a job is a duplicate, such as {by: [charge_id]}",
		func(d *decoder, p source.Pair, j *jobDraft) {
			j.Unique = &Unique{While: "unfinished"}
			uniqueTable.decode(d, p.Value, p.Key.Pos, j)
		}},
	{"priority", kindText, false, "high, normal (the default) or low",
		func(d *decoder, p source.Pair, j *jobDraft) { d.choose(p, priorities, &j.Priority) }},
	{"retention", kindSpan, false, "how long a completed job and its result are kept; default 0",
		func(d *decoder, p source.Pair, j *jobDraft) {
			d.duration(p, 0, MaxRetention, &j.Retention)
		}},
	{"schedule", kindMapping, false, `when it is enqueued, such as {cron: "30 2 * * *"}`,
		(*decoder).schedule},
	{"emits", kindList, false, "the events and jobs that it may enqueue",
		func(d *decoder, p source.Pair, j *jobDraft) { j.emittedNames = d.texts(p) }},
	{"on_dead", kindMapping, false, "a handler for its death: {}, or {emits: [order.refund@1]}",
		func(d *decoder, p source.Pair, j *jobDraft) {
			j.OnDead = &DeathHandler{}
			onDeadTable.decode(d, p.Value, p.Key.Pos, j)
		}},
	{"deprecated", kindText, false, "what to use instead",
		func(_ *decoder, p source.Pair, j *jobDraft) { j.Deprecated = text(p.Value) }},
}}

var onDeadTable = table[jobDraft]{what: "on_dead", keys: []key[jobDraft]{
	{"emits", kindList, false, "the events and jobs that the death handler may enqueue",
		func(d *decoder, p source.Pair, j *jobDraft) { j.deadEmittedNames = d.texts(p) }},
}}

var uniqueTable = table[jobDraft]{what: "unique", keys: []key[jobDraft]{
	{"by", kindList, false, "the arguments to compare; without it, all jobs of this name are equal",
		func(d *decoder, p source.Pair, j *jobDraft) {
			if len(p.Value.Items) > 0 {
				j.uniqueWords = d.texts(p)
			}
		}},
	{"while", kindText, false, "pending, unfinished (the default), or a period such as 1h",
		func(d *decoder, p source.Pair, j *jobDraft) {
			switch _, err := parseSpan(p.Value.Text); {
			case err == nil:
				j.Unique.While = ""
				d.duration(p, time.Second, MaxRetention, &j.Unique.Period)
			case p.Value.Text == "pending", p.Value.Text == "unfinished":
				j.Unique.While = p.Value.Text
			default:
				d.add(diag.New(diag.ValueUnknown, p.Value.Pos, "unknown while %q", p.Value.Text).
					WithHelp("write pending, unfinished, or a period such as 1h"))
			}
		}},
	{"confirmed", kindBool, false, "true: jobs that agree in by always do the same work",
		func(_ *decoder, p source.Pair, j *jobDraft) {
			j.Unique.Confirmed = p.Value.Text == "true"
		}},
}}

var scheduleTable = table[Schedule]{what: "a schedule", keys: []key[Schedule]{
	{"cron", kindText, true, `a cron expression, such as "30 2 * * *"`,
		func(d *decoder, p source.Pair, s *Schedule) {
			s.Cron = strings.Join(strings.Fields(p.Value.Text), " ")
			d.cron(s.Cron, "UTC", p.Value.Pos)
		}},
	{"zone", kindText, false, "a time zone, such as Europe/Berlin; default UTC",
		func(d *decoder, p source.Pair, s *Schedule) {
			s.Zone = p.Value.Text
			d.cron("* * * * *", s.Zone, p.Value.Pos)
		}},
	{"missed", kindText, false, "the ticks to run after downtime: last (the default), all or skip",
		func(d *decoder, p source.Pair, s *Schedule) { d.choose(p, missedTicks, &s.Missed) }},
}}

func (d *decoder) schedule(p source.Pair, j *jobDraft) {
	j.Schedule, j.schedulePos = &Schedule{Zone: "UTC", Missed: "last"}, p.Key.Pos
	scheduleTable.decode(d, p.Value, p.Key.Pos, j.Schedule)
}

func (d *decoder) cron(expression, zone string, pos diag.Pos) {
	if _, err := cron.Parse(expression, zone); err != nil {
		d.add(diag.New(diag.JobSchedule, pos, "%v", err))
	}
}

func (d *decoder) jobs(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		j := &jobDraft{Job: &Job{Transaction: true, Priority: "normal", Pos: entry.Key.Pos}}
		d.jobName(entry.Key, j)
		j.args = newBody(j.TypeName(), "args", j.GoName, j.Pos, j.valid)
		if d.fitsAs(entry, kindMapping, "a job, such as {args: {charge_id: uuid}}") {
			jobTable.decode(d, entry.Value, entry.Key.Pos, j)
		}
		j.args.Doc, j.args.Deprecated = j.Doc, j.Deprecated
		c.jobDrafts = append(c.jobDrafts, j)
	}
}

func (d *decoder) jobName(n *source.Node, j *jobDraft) {
	name, digits, _ := strings.Cut(n.Text, "@")
	help := "write lower-case words and a version, such as payment.capture@1"
	if dottedPattern.MatchString(name) {
		help = "add a version from 1 to 9999: " + name + "@1"
	}
	ok := dottedPattern.MatchString(name) && versionPattern.MatchString(digits)
	if j.valid = d.named(diag.JobName, wordOf(n), ok, "a job", help); !j.valid {
		return
	}
	j.Name = name
	j.Version, _ = strconv.Atoi(digits) // versionPattern allows only digits
	j.GoName, j.FileName = d.eventGoName(name, j.Version), eventFileName(name, j.Version)
	if j.Stem = j.GoName; j.Version == 1 {
		j.Stem = d.camel(name)
	}
}
