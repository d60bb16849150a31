package archtest

import (
	"regexp"
	"testing"
)

// A job with rules of its own can create a merge request pipeline without the project's tests, and
// GitLab then lets that pipeline decide the merge.
func TestGitLabJobJoinsTheProjectsPipelines(t *testing.T) {
	keys := regexp.MustCompile(`(?m)^ *(rules|only|except|workflow):`)
	if key := keys.FindString(readFiles(t, "deploy/ci/gitlab.yaml")); key != "" {
		t.Errorf("the job has %q, which chooses its pipelines", key)
	}
}

// GitLab refuses a whole pipeline if a job's stage, which defaults to "test", is not in its list.
func TestGitLabJobHasAStageOfEveryPipeline(t *testing.T) {
	stage := regexp.MustCompile(`(?m)^  stage: \.(pre|post)$`)
	if !stage.MatchString(readFiles(t, "deploy/ci/gitlab.yaml")) {
		t.Error("the job's stage is neither .pre nor .post")
	}
}

func TestImagesBuildAModuleOfANewerGo(t *testing.T) {
	setting := regexp.MustCompile(`(?m)^[^#]*GOTOOLCHAIN(=|: )auto`)
	for _, file := range []string{"deploy/Containerfile", "deploy/ci/gitlab.yaml"} {
		if !setting.MatchString(readFiles(t, file)) {
			t.Errorf("%s does not set GOTOOLCHAIN to auto", file)
		}
	}
}
