//go:build unix && servers && freeze

package install_test

import (
	"archive/zip"
	"bytes"
	"flag"
	"net"
	"os"
	"regexp"
	"testing"

	"github.com/go-sql-driver/mysql"
)

var (
	frozenCheckout = flag.String("checkout", "", "the release's directory")
	frozenName     = flag.String("name", "", "the release's name")
)

// TestFreeze writes a release's archive. scripts/freeze.sh runs it.
func TestFreeze(t *testing.T) {
	m, tool := userModule(t, *frozenCheckout), generator(t, *frozenCheckout)
	for project := range drivers {
		m.writeProject(t, "released", project, "")
		m.run(t, tool, "generate", project+"/outbox.yaml")

		_, url := newDatabase(t, project, m.migrations(project)...)
		program := m.link(t, project)
		m.with("DATABASE_URL="+url).run(t, program, "fill")
		m.with("DATABASE_URL="+url).run(t, program, "fill-waiting")
		m.write(t, project+"/dump.sql", dump(t, project, url))
	}
	m.write(t, "debezium/outbox.yaml", debeziumCatalogue(t))
	m.run(t, tool, "generate", "debezium/outbox.yaml")

	// An upgrade regenerates the code, so the archive needs only what users store.
	m.run(t, "sh", "-c", "rm -rf go.* */*.go */events */outbox.schema.json */.gitattributes")
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	check(t, w.AddFS(os.DirFS(m.dir)))
	check(t, w.Close())
	check(t, os.WriteFile(archives+*frozenName+".zip", archive.Bytes(), 0o644))
}

// dumpNoise matches comments, client commands and settings, which depend on the tool's version.
var dumpNoise = regexp.MustCompile(`(?m)^((--|\\|/\*M?!9|SET |SELECT pg_catalog.set_config).*)?\n`)

func dump(t *testing.T, project, url string) string {
	command := []string{"pg_dump", "--inserts", "-O", "--no-toast-compression", url}
	switch project {
	case "sqlite":
		command = []string{"sqlite3", url, ".dump"}
	case "mysql":
		c, err := mysql.ParseDSN(url)
		check(t, err)
		host, port, _ := net.SplitHostPort(c.Addr)
		command = []string{"mariadb-dump", "--hex-blob", "--no-tablespaces", "-h", host, "-P", port,
			"-u", c.User, "--password=" + c.Passwd, c.DBName}
	}
	return dumpNoise.ReplaceAllString(shell{}.run(t, command...)+"\n", "")
}
