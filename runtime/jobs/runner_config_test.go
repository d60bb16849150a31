package jobs_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestRunnerWithoutAStoreIsAnError(t *testing.T) {
	if _, err := jobs.NewRunner(nil, jobs.Config{}, jobs.Queue{Name: "mail"}); err == nil {
		t.Error("got a runner without a store")
	}
}
