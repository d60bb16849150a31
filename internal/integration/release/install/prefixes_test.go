//go:build unix && servers

package install_test

import "testing"

func TestServersFeaturesWorkUnderTheirOwnPrefixes(t *testing.T) {
	t.Parallel()
	m, tool := userModule(t, today), generator(t, today)
	for _, project := range []string{"postgresql", "mysql", "sqlite"} {
		t.Run(project, func(t *testing.T) {
			m.writeProject(t, "released", project,
				", prefixes: {inbox: a_, jobs: b_, idempotency: c_}")
			m.write(t, project+"/migrations/00001_own.sql", "CREATE TABLE job (id bigint);")
			m.run(t, tool, "generate", project+"/outbox.yaml")

			_, url := newDatabase(t, project, m.migrations(project)...)
			program := m.link(t, project)
			m.with("DATABASE_URL="+url).run(t, program, "fill")
			checkDrain(t, program, url)
		})
	}
}
