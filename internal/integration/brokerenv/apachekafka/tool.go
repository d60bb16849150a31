package apachekafka

import (
	"slices"
	"strings"
	"testing"
)

// Tool returns the command line that runs one of Kafka's own tools, such as ConsoleProducer, on the
// cluster. It needs the jars, but no Java compiler.
func (c *Cluster) Tool(t testing.TB, name string, args ...string) []string {
	t.Helper()
	java, err := javaCommand("kafka", Config{})
	require(t, err)
	return slices.Concat(java, []string{
		"org.apache.kafka.tools." + name, "--bootstrap-server", strings.Join(c.addresses, ","),
	}, args)
}
