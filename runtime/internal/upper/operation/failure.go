package operation

import (
	"encoding/json"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/internal/scrub"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// FailureOf describes a job's stored failure. The code and status of a declared error come from the
// catalogue, so they are public. The error's detail, and any other failure, may be personal.
func FailureOf(t *jobs.Type, failure []byte) scrub.Schema {
	var problem struct {
		Code   string
		Status int
	}
	if json.Unmarshal(failure, &problem) != nil || !slices.Contains(t.Answers, problem.Code) {
		return scrub.Schema{}
	}
	return scrub.Schema{Public: []string{"type", "title", "status", "code"}}
}
