//go:build servers

package simulator

import (
	"fmt"
	"testing"
	"time"
)

func TestKeyThatRecoversDoesNotWaitForOtherSlowRetries(t *testing.T) {
	steps := []step{{Do: "post", Key: "b", N: 3, Versions: v1, Fault: "hang", Then: 2 * tick}}
	for range 5 { // more than the slow retries of a replica with default settings
		steps = append(steps, step{Do: "post", N: 1, Versions: v1, Fault: "hang"})
	}
	steps = append(steps,
		step{Do: "status", Then: 6 * time.Minute}, step{Do: "repair", Key: "b", Then: 2 * promptly})
	mustPass(t, settings{Release: v1}, steps...)
}

func TestReplayPassesHangingReplays(t *testing.T) {
	for _, handlers := range []int{4, 16} {
		t.Run(fmt.Sprint(handlers), func(t *testing.T) {
			mustPass(t, settings{Release: v1, CancelSlowAfter: tick},
				step{Do: "crowd", N: handlers, With: "replays"})
		})
	}
}

func TestStoredMessagesPassThoseThatHangOnASmallPool(t *testing.T) {
	for _, handlers := range []int{4, 16} {
		t.Run(fmt.Sprint(handlers), func(t *testing.T) {
			mustPass(t, settings{Release: v1, CancelSlowAfter: tick},
				step{Do: "crowd", N: handlers, With: "share"})
		})
	}
}

func TestRepairedKeysPassHandlersThatStillHang(t *testing.T) {
	for _, with := range []string{"deliveries", "retries"} {
		for _, handlers := range []int{4, 16} {
			t.Run(fmt.Sprint(with, handlers), func(t *testing.T) {
				mustPass(t, settings{Release: v1, CancelSlowAfter: tick},
					step{Do: "crowd", N: handlers, With: with})
			})
		}
	}
}

func TestRepairedKeysPassAHangingRetryInAStoreWithTwoSlots(t *testing.T) {
	mustPass(t, settings{Release: v1, CancelSlowAfter: 2 * tick, Stores: 2},
		step{Do: "crowd", N: 4, With: "retries"})
}

func TestReplaysThatFailAfterWaitingForAConnectionStayParked(t *testing.T) {
	for replicas := 1; replicas <= 2; replicas++ {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			mustPass(t, settings{Release: v1, Replicas: replicas},
				step{Do: "crowd", N: 16, With: "failures"})
		})
	}
}

func TestLocalConsumerWithAShortRetentionReplaysKeysConcurrently(t *testing.T) {
	s := settings{Release: v1, CancelSlowAfter: tick, Local: true, Retention: 5 * time.Minute}
	mustPass(t, s, step{Do: "crowd", N: 8, With: "replays"})
}

func TestHealthyKeyPassesHangingKeysWithoutABroker(t *testing.T) {
	for name, s := range map[string]settings{
		// With a second consumer, the timeout is shorter than the limit on slow batches.
		"batch": {Batch: 10, Refusals: true},
		"set":   {Set: 10, Refusals: true},
		// The consumer abandons these handlers only after the relay's timeout.
		"deaf": {Deaf: true, CancelSlowAfter: tick},
	} {
		t.Run(name, func(t *testing.T) {
			s.Local, s.Release = true, v1
			mustPass(t, s, step{Do: "crowd", N: 16})
		})
	}
}

func TestHealthyKeyPassesHangingKeysThatFillThePool(t *testing.T) {
	for _, setting := range []time.Duration{0, tick} {
		t.Run(fmt.Sprint(setting), func(t *testing.T) {
			s := settings{Release: v1, Local: true, Refusals: true, CancelSlowAfter: setting}
			mustPass(t, s, step{Do: "crowd", N: 8, With: "pool"})
		})
	}
}
