package outboxredis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Check implements transport.Transport.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	if err := t.env.Err(); err != nil {
		return nil, err
	}
	topology.ReadOnly = true
	var r report.Report
	isChecked := map[string]bool{}
	// The service's own topics come first, because their servers have a further check.
	for _, topic := range slices.Concat(topology.Topics, topology.AllTopics()) {
		settings, err := t.server.settings(ctx, topic)
		if err != nil {
			return nil, setupError(err)
		}
		if isChecked[settings["name"]] {
			continue
		}
		isChecked[settings["name"]] = true
		replicas, err := t.server.requiredReplicas(ctx, topic, t.config, topology)
		if err != nil {
			return nil, setupError(err)
		}

		about := r.About("", "")
		t.checkServer(about, settings, replicas)
		if topology.Publishes(topic) {
			remedy := replicasRemedy(topic, t.config, topology.RetainsEvents)
			t.checkReplicas(about, settings, replicas, remedy)
		}
	}

	for _, topic := range topology.AllTopics() {
		if err := t.checkStream(ctx, &r, topology, topic); err != nil {
			r.About("", topic).Error(setupError(err))
		}
	}
	return r.Result()
}

// settings returns a name for the server that has a stream, and what INFO and CONFIG GET say about
// it. Managed services often refuse one of the two, so the result may be incomplete.
func (s *server) settings(ctx context.Context, stream string) (map[string]string, error) {
	return s.call(ctx, func(c *client) (map[string]string, error) {
		primary, err := c.primaryOf(ctx, stream)
		if err != nil {
			return nil, err
		}
		info := primary.Info(ctx)
		config := redis.NewMapStringStringCmd(ctx, "config", "get", "appendonly", "appendfsync",
			"no-appendfsync-on-rewrite", "maxmemory", "maxmemory-policy", "proto-max-bulk-len")
		for _, err := range []error{info.Err(), primary.Process(ctx, config)} {
			if err != nil && !isRefusal(err) {
				return nil, err
			}
		}

		settings := map[string]string{"name": "the server"}
		if c.cluster != nil {
			settings["name"] = "the node " + primary.Options().Addr
		}
		maps.Copy(settings, config.Val())
		for line := range strings.Lines(info.Val()) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
			settings[name] = value
		}
		if settings["connected_slaves"] != "" {
			settings["online_replicas"] = strconv.Itoa(countOnline(info.Val()))
		}
		return settings, nil
	})
}

// evictionRisk describes a policy that deletes streams, in the form "message: fix". A server
// without a memory limit evicts nothing.
func evictionRisk(settings map[string]string) []string {
	policy := cmp.Or(settings["maxmemory-policy"], settings["maxmemory_policy"])
	if !strings.HasPrefix(policy, "allkeys-") || settings["maxmemory"] == "0" {
		return nil
	}
	return []string{settings["name"] + " has maxmemory-policy " + policy + ", so it deletes " +
		"whole streams when it is full: set maxmemory-policy noeviction"}
}

// restartRisk is like evictionRisk for a server that has the only copy of its events in memory.
func restartRisk(settings map[string]string, replicas int) []string {
	if !lacksFile(settings) || replicas > 0 {
		return nil
	}
	return []string{settings["name"] + " has appendonly no and no replica, so a restart loses " +
		"events: " + broker.OrAccept("set appendonly yes", acceptVariable)}
}

// appendOnly returns the setting as CONFIG or INFO spells it, or "" if both were refused.
func appendOnly(settings map[string]string) string {
	return cmp.Or(settings["appendonly"], settings["aof_enabled"])
}

func lacksFile(settings map[string]string) bool {
	return appendOnly(settings) == "no" || appendOnly(settings) == "0"
}

// checkServer takes the number of replicas that must confirm an event.
func (t *Transport) checkServer(about report.Subject, settings map[string]string, replicas int) {
	name := settings["name"]
	about.Problems(evictionRisk(settings))
	if settings["role"] == "slave" {
		about.Problem(name+" is a replica", "put the primary or its Sentinels in the URL")
	}
	if t.config.AcceptLoss {
		return
	}

	about.Problems(restartRisk(settings, replicas))
	switch {
	case appendOnly(settings) == "":
		about.Warning("appendonly and maxmemory-policy of "+name+" were not checked",
			broker.OrAccept("allow INFO", acceptVariable))
	case lacksFile(settings) && replicas > 0:
		about.Warning(name+" has appendonly no, so events are lost if it restarts before a "+
			"replica has taken over", broker.OrAccept("set appendonly yes", acceptVariable))
	}

	if settings["appendfsync"] == "no" {
		about.Problem(name+" has appendfsync no, so a power cut loses many seconds of events",
			"set appendfsync everysec or always")
	}
	if settings["no-appendfsync-on-rewrite"] == "yes" {
		about.Problem(name+" has no-appendfsync-on-rewrite yes, so a power cut during a rewrite "+
			"loses many seconds of events", "set no-appendfsync-on-rewrite no")
	}
}

func (t *Transport) checkReplicas(
	about report.Subject, settings map[string]string, required int, remedy string,
) {
	name := settings["name"]
	switch connected, err := strconv.Atoi(settings["online_replicas"]); {
	case err == nil && connected < required:
		about.Problem(fmt.Sprintf("%s has %d of the %d replicas that must confirm each event",
			name, connected, required), remedy)
	case t.config.AcceptLoss:
	case err != nil:
		about.Warning("the replicas of "+name+" were not checked", "allow INFO")
	case t.config.Replicas > 0 && majorityOf(connected) > required:
		about.Problem(fmt.Sprintf("%s has replicas, but events wait for %d of the %d, which is "+
			"no majority of the servers, so a failover can lose events", name, required, connected),
			broker.OrAccept("remove "+replicasVariable, acceptVariable))
	}
}

func (t *Transport) checkStream(
	ctx context.Context, r *report.Report, topology transport.Topology, topic string,
) error {
	state, err := t.server.inspect(ctx, topic)
	if err != nil {
		return err
	}

	others := maps.Clone(state.Groups)
	for _, c := range topology.Consumers {
		if slices.Contains(c.AllTopics(), topic) {
			on := subject{topic, topology.Group(c)}
			t.checkGroup(ctx, r.About(c.Name, topic), on, state, c.Handler != nil)
			delete(others, on.group)
		}
	}
	if !topology.Publishes(topic) {
		return nil
	}

	about := r.About("", topic)
	if !state.Exists {
		about.Problem("its stream does not exist", "run setup")
	}
	retention, err := t.recordedRetention(ctx, topic)
	if err != nil {
		return err
	}
	retention = cmp.Or(retention, t.config.Retention)
	for _, name := range slices.Sorted(maps.Keys(state.Groups)) {
		// The service's own consumers show their lag, and verify must not block their repair.
		add := about.Warning
		if _, isOther := others[name]; isOther {
			add = about.Problem
		}
		if state.Groups[name].isOverdue(retention) {
			add("the group "+name+" has not acknowledged entries that are older than the "+
				"retention, so the stream cannot shrink",
				"run its consumer or, if that is retired, remove the group with XGROUP DESTROY")
		}
	}
	r.CompareRetention(topology, topic, retention)

	if _, err := t.server.locate(ctx, topic, []any{"0-1"}); isDenial(err) {
		about.CannotReadBack("allow EVAL, XRANGE, XINFO and GET")
	}

	replicas, err := t.server.requiredReplicas(ctx, topic, t.config, topology)
	if err != nil {
		return err
	}
	return t.server.run(ctx, rightsScript, subject{stream: topic}, replicas > 0).Err()
}

func (t *Transport) checkGroup(
	ctx context.Context, about report.Subject, on subject, state streamState, isReadHere bool,
) {
	if group, exists := state.Groups[on.group]; !exists {
		about.Warning("entries are not kept for it until the group "+on.group+" exists",
			"run setup")
	} else if group.IsShared {
		about.Problem("another program reads the group "+on.group+", and takes its events",
			"stop that program, or give it another group")
	}

	loss, err := t.server.get(ctx, on.key(":loss"))
	about.Error(setupError(err))
	if loss != "" {
		about.Problem(loss+", so events may be lost",
			replayAdvice+", and then delete the key "+on.key(":loss"))
	}
	if isReadHere {
		about.Error(setupError(t.server.run(ctx, rightsScript, on).Err()))
	}
}
