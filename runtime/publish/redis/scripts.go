package outboxredis

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

//go:embed scripts/*.lua
var scriptFiles embed.FS

// A full server refuses a script that writes, unless it has the flag allow-oom. These scripts need
// little memory, and consumers must be able to drain a full server.
var (
	createScript  = loadScript("create", "allow-oom")
	leaseScript   = loadScript("lease", "allow-oom")
	readScript    = loadScript("read", "allow-oom")
	trimScript    = loadScript("trim", "allow-oom")
	inspectScript = loadScript("inspect", "no-writes")
	rightsScript  = loadScript("rights", "no-writes")
)

func loadScript(name, flag string) *redis.Script {
	shared, _ := scriptFiles.ReadFile("scripts/shared.lua") // the files are embedded
	own, _ := scriptFiles.ReadFile("scripts/" + name + ".lua")
	return redis.NewScript(fmt.Sprintf("#!lua flags=%s\n%s%s", flag, shared, own))
}

// subject is a stream, and one of its groups unless that name is empty.
type subject struct{ stream, group string }

// run runs a script. Its keys are the stream and the group's lease, whose braces put it in the
// stream's hash slot. Its first argument is the group.
func (s *server) run(
	ctx context.Context, script *redis.Script, on subject, args ...any,
) *redis.Cmd {
	keys := []string{on.stream}
	if on.group != "" {
		keys = append(keys, "{"+on.stream+"}:"+on.group)
	}
	return redis.NewCmdResult(call(ctx, s, func(c *client) (any, error) {
		return script.Run(ctx, c, keys, append([]any{on.group}, args...)...).Result()
	}))
}

// streamState describes a stream. Its times are those of entries' ids, in Unix milliseconds.
type streamState struct {
	Exists bool
	Newest int64 `json:",string"`
	Groups map[string]groupState
}

type groupState struct {
	Lag      int64 // the number of entries that the group has not acknowledged
	Oldest   int64 `json:",string"` // the time of the first of them
	IsShared bool  // another program has read from the group within the last 10 s
}

// isOverdue reports whether the group keeps an entry that is older than the retention.
func (g groupState) isOverdue(retention time.Duration) bool {
	return g.Lag > 0 && time.Since(time.UnixMilli(g.Oldest)) > retention
}

func (s *server) inspect(ctx context.Context, stream string) (state streamState, err error) {
	text, err := s.run(ctx, inspectScript, subject{stream: stream}).Text()
	if err == nil {
		err = json.Unmarshal([]byte(text), &state)
	}
	return state, err
}
