//go:build unix && servers

package redis_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
)

func TestServersVerifyNamesSettingsThatLoseEvents(t *testing.T) {
	inWorld(t, func(w *world) {
		if findings := w.findings(); findings != "" {
			w.Errorf("a safe server has %s", findings)
		}
		for name, value := range map[string]string{
			"appendonly": "no", "maxmemory-policy": "allkeys-lru", "appendfsync": "no",
			"no-appendfsync-on-rewrite": "yes",
		} {
			w.do("config", "set", name, value)
			wantText(w.T, w.findings(), "problem the server has "+name+" "+value)
		}
	}, "maxmemory 1gb")
}

func TestServersEvictionPolicyWithoutAMemoryLimitIsSafe(t *testing.T) {
	inWorld(t, func(w *world) {
		risks, err := w.publisher.(outbox.DurabilityChecker).CheckDurability(w.Context(), topic)
		check(w.T, err)
		if findings := w.findings(); findings != "" || len(risks) > 0 {
			w.Errorf("got the findings %q and the risks %q, want none", findings, risks)
		}
	}, "maxmemory-policy allkeys-lru")
}

func TestServersVerifyNeedsOnlyInfoOrConfig(t *testing.T) {
	for _, command := range []string{"CONFIG", "INFO"} {
		t.Run(command, func(t *testing.T) {
			inWorld(t, func(w *world) {
				wantText(w.T, w.findings(), "problem the server has appendonly no",
					"problem the server has maxmemory-policy allkeys-lfu")
			}, "appendonly no", "maxmemory 1gb", "maxmemory-policy allkeys-lfu",
				"rename-command "+command+` ""`)
		})
	}
}

func TestServersSettingsThatCannotBeReadAreAWarning(t *testing.T) {
	inWorld(t, func(w *world) {
		wantText(w.T, w.findings(), "warning appendonly and maxmemory-policy", "not checked")
		wantNoText(w.T, w.findings(), "problem")
	}, "user default on nopass ~* +@all -@dangerous")
}

func TestServersServerWithoutAnAppendOnlyFileCanPass(t *testing.T) {
	inWorld(t, func(w *world) {
		wantText(w.T, w.findings(), "problem the server has appendonly no")

		open(w.T, w.build).follow(w.server)
		w.use(w.server.URL(), outboxredis.TransportConfig{Replicas: 1})
		w.publishEventually("a")
		wantText(w.T, w.findings(), "warning the server has appendonly no")
		wantNoText(w.T, w.findings(), "problem")

		w.use(w.server.URL(), outboxredis.TransportConfig{AcceptLoss: true})
		if findings := w.findings(); findings != "" {
			w.Errorf("with AcceptLoss, got %s", findings)
		}
	}, "appendonly no", `rename-command CONFIG ""`)
}

func TestServersAcceptedLossDoesNotCoverEviction(t *testing.T) {
	inWorld(t, func(w *world) {
		w.use(w.server.URL(), outboxredis.TransportConfig{AcceptLoss: true})
		wantText(w.T, w.findings(), "problem the server has maxmemory-policy allkeys-lru")
	}, "maxmemory 1gb", "maxmemory-policy allkeys-lru")
}

func TestServersWaitIsNeededOnlyForReplicas(t *testing.T) {
	inWorld(t, func(w *world) {
		if findings := w.findings(); findings != "" {
			w.Errorf("got %s", findings)
		}
		w.use(w.server.URL(), outboxredis.TransportConfig{Replicas: 1})
		wantText(w.T, w.findings(), "the server lacks the command WAIT")
	}, `rename-command WAIT ""`)
}
