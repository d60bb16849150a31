package modules

import "testing"

func TestModulesOfOneCommitOrItsSiblingCommitAreNotBehind(t *testing.T) {
	t.Parallel()
	const (
		kafka   = Root + "/runtime/publish/kafka"
		old     = "v0.0.0-20261201000000-aaaaaaaaaaaa"
		sibling = "v0.0.0-20270104215141-bbbbbbbbbbbb"
		release = "v0.0.0-20270104215200-cccccccccccc"
		tagged  = "v0.8.1-0.20270104215200-cccccccccccc"
	)
	graph := func() []string {
		return []string{
			kafka + "@" + release + " " + Root + "@" + sibling,
			kafka + "@" + sibling + " " + Root + "@" + old,
			"shop " + Root + "@" + old,
		}
	}

	for name, c := range map[string]struct {
		root, kafka string
		isBehind    bool
	}{
		"one commit":                     {release, release, false},
		"one commit after a tag":         {tagged, release, false},
		"the commit that Kafka requires": {sibling, release, false},
		"an older root":                  {old, release, true},
		"an older Kafka":                 {release, old, true},
	} {
		newest, behind := findBehind(map[string]string{Root: c.root, kafka: c.kafka}, graph)
		if (len(behind) > 0) != c.isBehind || compareVersions(newest, release) != 0 {
			t.Errorf("%s: got the newest %s, and behind it %q", name, newest, behind)
		}
	}
}
