package outboxnats

import (
	"encoding/json"
	"reflect"
	"testing"
)

// Replicas of two releases exchange heartbeats during a deploy. These are the heartbeats of every
// release from 0.2, so never change one. If the format changes, add cases.
func TestReleasedHeartbeatsAreReadAndWritten(t *testing.T) {
	for released, want := range map[string]heartbeat{
		`{"id":"a"}`: {ID: "a"},
		`{"id":"b","leaving":true,"owns":[0,3],"declined":{"3":2}}`: {
			ID: "b", Leaving: true, Owns: []int{0, 3}, Declined: map[int]int{3: 2},
		},
	} {
		var got heartbeat
		err := json.Unmarshal([]byte(released), &got)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %+v and %v, want %+v", released, got, err, want)
		}
		if written, err := json.Marshal(want); err != nil || string(written) != released {
			t.Errorf("%+v is written as %s and %v, want %s", want, written, err, released)
		}
	}
}
