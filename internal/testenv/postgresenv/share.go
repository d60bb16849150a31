package postgresenv

import (
	"context"
	"os"
	"sync"
)

// envShared names the server that [StartShared] has started. Unlike envURL, it does not replace the
// servers that tests configure or crash, and its server ends with the tests, so a [Template] may
// stay on it.
const envShared = "OUTBOXGEN_TEST_SHARED_POSTGRES"

// sharedConfig raises the limit on connections, because the pools of all parallel tests may be full
// at once. The largest test has nine processes with about 18 connections each.
var sharedConfig = Config{Settings: map[string]string{"max_connections": "2000"}}

var sharedServer = sync.OnceValues(func() (*Server, error) {
	if os.Getenv(envShared) == "" {
		return Start(context.Background(), sharedConfig)
	}

	server, err := connectURL(context.Background(), envShared, os.Getenv(envShared))
	if err == nil {
		server.foreign = os.Getenv(envURL) != ""
	}
	return server, err
})

// StartShared starts a server for several test binaries. [Shared] returns that server in each
// binary whose environment has the setting, which has the form NAME=value.
func StartShared(ctx context.Context) (_ *Server, setting string, err error) {
	server, err := Start(ctx, sharedConfig)
	if err != nil {
		return nil, "", err
	}
	return server, envShared + "=" + server.admin.String(), nil
}
