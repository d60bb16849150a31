package catalogue

import (
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

const defaultQueue = "default"

// resolveJobs resolves the queues, keys and emitted events of jobs.
func (k *checker) resolveJobs() {
	scheduled := map[string]*jobDraft{}
	for _, j := range k.jobDrafts {
		if !j.valid {
			continue
		}
		k.Jobs = append(k.Jobs, j.Job)
		if j.Queue = k.queueOf(j); j.Queue != nil {
			j.Queue.Jobs = append(j.Queue.Jobs, j.Job)
		}
		j.Emits, j.Enqueues = k.emitted(j.TypeName(), j.emittedNames)
		if h := j.OnDead; h != nil {
			h.Emits, h.Enqueues = k.emitted("on_dead of "+j.TypeName(), j.deadEmittedNames)
		}
		if j.keyWord.isSet() {
			j.Key = k.path(j.args.fieldDrafts, j.TypeName(),
				reference{j.keyWord, "key", "a key", "an id", false})
		}
		for _, w := range j.uniqueWords {
			j.Unique.By = append(j.Unique.By, k.path(j.args.fieldDrafts, j.TypeName(),
				reference{w, "unique field", "a unique field", "an id", true}))
		}
		if j.Schedule != nil {
			k.checkSchedule(j, scheduled[j.Name])
			scheduled[j.Name] = j
		}
	}
}

// isState reports whether the field is a bool or an enum.
func (f *Field) isState() bool {
	return f.Type.Base() == Bool || f.Type.Named != nil && f.Type.Named.Enum != nil
}

func (k *checker) queueOf(j *jobDraft) *Queue {
	name := j.queueWord.text
	var names []string
	for _, q := range k.Queues {
		if q.Name == name || name == "" && q.Name == defaultQueue {
			return q
		}
		names = append(names, q.Name)
	}
	if len(k.Queues) == 0 && (name == "" || name == defaultQueue) {
		k.Queues = []*Queue{{Name: defaultQueue, GoName: k.camel(defaultQueue), Pos: k.pos}}
		return k.Queues[0]
	}
	if name == "" {
		return k.Queues[0]
	}
	k.reportUnknownName(diag.JobQueue, j.queueWord, "queue", names)
	return nil
}

// reportUnknownName reports a reference to a queue or job that is not declared.
func (k *checker) reportUnknownName(rule string, w word, kind string, names []string) {
	d := diag.New(rule, w.pos, "unknown %s %q", kind, w.text).WithHelp("declare it under %ss", kind)
	if near := k.nearest(w.text, names); near != "" {
		d = d.WithHelp("did you mean %q?", near)
	}
	k.add(d)
}

func (k *checker) reportUnknownJob(rule string, w word) {
	k.reportUnknownName(rule, w, "job", slices.Sorted(maps.Keys(k.jobsByName)))
}

// checkSchedule checks a scheduled job. other is another scheduled version of it, or nil.
func (k *checker) checkSchedule(j, other *jobDraft) {
	if other != nil {
		k.add(diag.New(diag.JobSchedule, j.schedulePos, "two versions of %s have a schedule",
			j.Name).WithHelp("keep the schedule on the latest version").
			WithRelated(other.schedulePos, "the other schedule"))
	}
	k.checkCronSteps(j)
	if j.Schedule.Missed == "all" && j.Unique != nil {
		k.add(diag.New(diag.JobSchedule, j.schedulePos,
			"missed ticks of a unique job would be duplicates of each other").
			WithHelp("replace unique with a queue that has limit: 1, or use missed: last"))
	}
	for _, f := range j.Args {
		if f.isRequired() {
			k.add(diag.New(diag.JobSchedule, f.Pos,
				"a schedule cannot supply the required argument %s", f.Name).
				WithHelp("make it optional, or give it a default"))
		}
	}
}

// emitted resolves the list under emits, which names events and jobs.
func (k *checker) emitted(owner string, words []word) (_ []*Event, jobs []*Job) {
	var events []word
	for _, w := range words {
		name, _, _ := strings.Cut(w.text, "@")
		hasName := func(j *jobDraft) bool { return j.Name == name }
		switch j, e := k.jobsByName[w.text], k.eventsByName[w.text]; {
		case j != nil && slices.Contains(jobs, j.Job):
			k.add(diag.New(diag.ConsumerDuplicate, w.pos, "%s emits %q twice", owner, w.text).
				WithHelp("remove it"))
		case j != nil:
			jobs = append(jobs, j.Job)
		case e == nil && slices.ContainsFunc(k.jobDrafts, hasName):
			k.reportUnknownJob(diag.ConsumerEvent, w)
		case e != nil && e.External:
			k.add(diag.New(diag.ConsumerEvent, w.pos, "%s emits %q, which is external", owner,
				w.text).WithHelp("emit an event of this service"))
		case e != nil && e.Import != nil:
			k.add(diag.New(diag.ConsumerEvent, w.pos, "%s emits %q, which only %s can enqueue",
				owner, w.text, e.Import.Contract.Service).
				WithHelp("emit an event of this catalogue"))
		default:
			events = append(events, w)
		}
	}
	return k.eventList(events, owner+" emits"), jobs
}
