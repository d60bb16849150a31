package outboxnats

import (
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
)

// Releases that disagree on a partition lose events, so these results must never change.
func TestPartitionOfIsStable(t *testing.T) {
	for _, c := range []struct {
		header nats.Header
		body   string
		want   int
	}{
		{nats.Header{"ce-partitionkey": {"order-1"}}, "", 30},
		{nats.Header{"Ce-PartitionKey": {`"order-1"`}}, "", 30},
		{nats.Header{"Ce-PartitionKey": {"other"}, "ce-partitionkey": {"order-1"}}, "", 30},
		{nats.Header{"ce-partitionkey": {"Zo%C3%AB%201"}}, "", 1},
		{nil, `{"partitionkey":"Zoë 1"}`, 1},
		{nats.Header{"ce-partitionkey": {"50% off"}}, "", 3},
		{nats.Header{"ce-partitionkey": {"50%25%20off"}}, "", 3},
		{nats.Header{"ce-specversion": {"1.0"}}, `{"partitionkey":"order-1"}`, 7},
		{nil, "not JSON", 7},
	} {
		if got := partitionOf(c.header, []byte(c.body), 100, 31); got != c.want {
			t.Errorf("%v %s: got partition %d, want %d", c.header, c.body, got, c.want)
		}
	}
}

func TestAssignSpreadsPartitions(t *testing.T) {
	for _, c := range []struct {
		group group
		want  []string
	}{
		{group{"a": {}, "b": {}}, []string{"a", "b", "a"}},
		{group{"a": {}, "b": {}, "c": {}, "d": {}}, []string{"a", "b", "c"}},
		{group{"a": {Leaving: true}, "b": {}}, []string{"b", "b", "b"}},
		{group{"a": {Leaving: true}}, []string{"", "", ""}},
		{group{"a": {Declined: map[int]int{0: 1, 1: 1}}, "b": {}}, []string{"b", "b", "a"}},
		{group{"a": {Declined: map[int]int{0: 1}}}, []string{"a", "a", "a"}},
	} {
		if got := c.group.assign(3); !slices.Equal(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.group, got, c.want)
		}
	}
}
