//go:build unix && servers

package install_test

import "testing"

// The release that users upgrade from. Its commit must be in the clone's history.
const (
	previousVersion = "0.9"
	previousCommit  = "ff92c5ed"
)

// previousBrokers are the values of that release's init --broker.
var previousBrokers = []string{
	"nats", "none", "kafka", "rabbitmq", "redis", "sqs", "pubsub", "debezium", "webhook", "local",
}

// previousCheckout returns a directory with the files of the previous release.
var previousCheckout = shared(func(t *testing.T) string {
	repository, dir := shell{dir: today}, lastingDir(t)
	repository.run(t, "git", "archive", "--output", dir+"/files.tar", previousCommit)
	shell{dir: dir}.run(t, "tar", "-xf", "files.tar")
	return dir
})
