package archtest

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// CI would not test a module that the workspace lacks.
func TestWorkspaceHasEveryModule(t *testing.T) {
	workspace := readFiles(t, `^go\.work$`)
	for _, file := range findFiles(t, `/go\.mod$`) {
		if dir := path.Dir(file); dir != "tools" && !strings.Contains(workspace, "./"+dir+"\n") {
			t.Errorf("go.work lacks a module; run go work use ./%s", dir)
		}
	}
}

var brokerClient = regexp.MustCompile(
	`franz-go|nats-io|rabbitmq|redis|aws-sdk|cloud\.google|google\.golang\.org/(api|grpc)|` +
		`brokerenv`)

// A requirement raises that module's version in every service that adds the helper.
func TestDatabaseHelpersRequireNoBrokerClient(t *testing.T) {
	for _, dir := range []string{
		"internal/testenv", "runtime/outboxtest/postgrestest", "runtime/outboxtest/mysqltest",
	} {
		for name := range requirements(t, dir) {
			if brokerClient.MatchString(name) {
				t.Errorf("%s requires %s", dir, name)
			}
		}
	}
}

func TestOnlyItsOwnPublicModuleRequiresRedis(t *testing.T) {
	for _, file := range findFiles(t, `^runtime/.*/go\.mod$`) {
		dir := path.Dir(file)
		for name := range requirements(t, dir) {
			if strings.Contains(name, "redis") && dir != "runtime/publish/redis" {
				t.Errorf("%s requires %s", dir, name)
			}
		}
	}
}
