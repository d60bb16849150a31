package outboxredis

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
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
	saveScript    = loadScript("save", "allow-oom")
	trimScript    = loadScript("trim", "allow-oom")
	inspectScript = loadScript("inspect", "no-writes")
	locateScript  = loadScript("locate", "no-writes")
	rightsScript  = loadScript("rights", "no-writes")
)

func loadScript(name, flag string) *redis.Script {
	shared, _ := scriptFiles.ReadFile("scripts/shared.lua") // the files are embedded
	own, _ := scriptFiles.ReadFile("scripts/" + name + ".lua")
	return redis.NewScript(fmt.Sprintf("#!lua flags=%s\n%s%s", flag, shared, own))
}

// subject is a stream, and one of its groups unless that name is empty.
type subject struct{ stream, group string }

// key returns the name of a key that describes s. The braces put it in the stream's hash slot.
func (s subject) key(suffix string) string { return "{" + s.stream + "}:" + s.group + suffix }

// run runs a script. Its keys are the stream and those of the group, which doc.go describes. Its
// first argument is the group.
func (s *server) run(
	ctx context.Context, script *redis.Script, on subject, args ...any,
) *redis.Cmd {
	keys := []string{on.stream}
	if on.group != "" {
		keys = append(keys, on.key(""), on.key(":loss"), on.key(":known"))
	}
	return redis.NewCmdResult(s.call(ctx, func(c *client) (any, error) {
		return script.Run(ctx, c, keys, append([]any{on.group}, args...)...).Result()
	}))
}

// get returns a key's value, or "" if the key does not exist or the user may not read it.
func (s *server) get(ctx context.Context, key string) (string, error) {
	value, err := s.call(ctx, func(c *client) (string, error) { return c.Get(ctx, key).Result() })
	if errors.Is(err, redis.Nil) || isRefusal(err) {
		return "", nil
	}
	return value, err
}

// create creates a stream and its group if they are missing. It records and reports a loss if the
// group has existed before, which the caller may know better than the server.
func (s *server) create(ctx context.Context, on subject, mustExist bool) (isLost bool, err error) {
	for step := ""; step != "done" && err == nil; {
		step, err = s.run(ctx, createScript, on, mustExist, lossTime()).Text()
		isLost = isLost || step == "restored"
	}
	return isLost, err
}

// lossTime returns the time that a script records with a loss. Scripts may lack the right to TIME.
func lossTime() string { return time.Now().UTC().Format(time.RFC3339) }

// streamState describes a stream. Its times are those of entries' ids, in Unix milliseconds.
type streamState struct {
	Exists bool
	Newest int64 `json:",string"`
	// FirstEver is the id of the first entry, if no entry has ever been removed.
	FirstEver string
	Groups    map[string]groupState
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
