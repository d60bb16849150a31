package catalogue

import (
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// cronField describes a field of a cron expression, which has size units in each period.
type cronField struct {
	unit, period string
	size         int
}

var cronFields = []cronField{
	{"minutes", "hour", 60}, {"hours", "day", 24}, {"days", "month", 31}, {"months", "year", 12},
	{"days", "week", 7},
}

// cronStep is a field with a step, such as */15.
type cronStep struct {
	cronField
	text string
	step int
}

// cronSteps returns the fields of a job's schedule that have a step.
func (j *jobDraft) cronSteps() (steps []cronStep) {
	if j.Schedule == nil {
		return nil
	}

	texts := strings.Fields(j.Schedule.Cron)
	for i, field := range cronFields[:min(len(texts), len(cronFields))] {
		_, digits, _ := strings.Cut(texts[i], "/")
		if step, _ := strconv.Atoi(digits); step > 0 {
			steps = append(steps, cronStep{field, texts[i], step})
		}
	}
	return steps
}

// misleads returns the diagnostic of a step that is not the interval between ticks.
func (s cronStep) misleads(rule string, pos diag.Pos) diag.Diagnostic {
	return diag.New(rule, pos, "%s does not mean every %d %s, because it restarts each %s",
		s.text, s.step, s.unit, s.period).
		WithHelp("list the values, or let the job enqueue its successor with jobs.After")
}

// checkCronSteps refuses a step that exceeds its period, because the job would run in every period.
func (k *checker) checkCronSteps(j *jobDraft) {
	for _, s := range j.cronSteps() {
		if s.step > s.size {
			k.add(s.misleads(diag.JobSchedule, j.schedulePos))
		}
	}
}

// lintCronSteps reports a step that does not divide its period, so that the last interval is
// shorter. It skips days, because months differ in length and no step would divide them all.
func (l *linter) lintCronSteps(j *jobDraft) {
	for _, s := range j.cronSteps() {
		if strings.HasPrefix(s.text, "*/") && s.unit != "days" && s.size%s.step != 0 {
			l.list.Add(s.misleads(diag.LintJobSchedule, j.schedulePos))
		}
	}
}
