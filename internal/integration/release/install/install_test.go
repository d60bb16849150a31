//go:build unix && servers

package install_test

import (
	"path"
	"slices"
	"strings"
	"testing"
)

func TestPublicModulesInstallWithoutReplace(t *testing.T) {
	t.Parallel()
	repo, git := shell{dir: "../../../.."}, releaseFromGit(t)
	packages := []string{root + "/runtime/operate"}
	for file := range strings.FieldsSeq(repo.run(t, "git", "ls-files", "runtime/*/go.mod")) {
		if !strings.Contains(file, "/internal/") {
			packages = append(packages, path.Join(root, path.Dir(file)))
		}
	}
	for name, r := range map[string]route{"git": git, "zips": releaseFromZips(t)} {
		for _, pkg := range packages {
			t.Run(name+"/"+path.Base(pkg), func(t *testing.T) {
				m := r.newModule(t, t.TempDir())
				m.write(t, "use.go", "package use\n\nimport _ \""+pkg+"\"\n")
				m.run(t, "go", "get", pkg+"@latest")
				m.run(t, "go", "mod", "tidy")
				m.checkInstalled(t, pkg)
			})
		}
		t.Run(name+"/tool", func(t *testing.T) {
			m := r.newModule(t, t.TempDir())
			m.run(t, "go", "install", "-n", root+"/cmd/outboxgen@latest")
			m.run(t, "go", "get", "-tool", root+"/cmd/outboxgen@latest")
			m.checkInstalled(t, root+"/cmd/outboxgen")
		})
	}
}

// checkInstalled loads pkg with its dependencies and embedded files. Ours must be the release's.
func (m module) checkInstalled(t *testing.T, pkg string) {
	t.Helper()
	for line := range strings.Lines(m.run(t, "go", "list", "-deps", "-f",
		"{{.ImportPath}} {{.Dir}} {{.EmbedFiles}}", pkg)) {
		if strings.HasPrefix(line, root) &&
			(!strings.Contains(line, m.cache) || !strings.Contains(line, "@"+version)) {
			t.Errorf("got %s, want version %s in %s", line, version, m.cache)
		}
	}
}

func TestReleaseScriptTagsAllModulesOrNone(t *testing.T) {
	t.Parallel()
	repo := release(t)
	tags := repo.run(t, "git", "tag", "--points-at", "HEAD")
	for _, module := range installable {
		tag := strings.TrimPrefix(module+"/"+version, root+"/")
		if !slices.Contains(strings.Fields(tags), tag) {
			t.Errorf("tag %s is missing from:\n%s", tag, tags)
		}
	}
	if n := len(strings.Fields(tags)); n != len(installable) {
		t.Errorf("got %d tags, want only those of the %d public modules", n, len(installable))
	}
	refuses := func(want string) {
		out, err := repo.command(t, "sh", "scripts/release.sh").CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) || repo.run(t, "git", "tag") != tags {
			t.Errorf("got %v, %s, want %q and no new tag", err, out, want)
		}
	}
	refuses("exists")
	for _, invalid := range []string{"v1.0", "v2.0.0", "v0.01.0", "v1.0.0-01"} {
		repo.setVersion(t, invalid)
		refuses("is not a v0 or v1 version")
	}
	repo.setVersion(t, "v1.0.0-dev")
	refuses("is not a release")
	repo.setVersion(t, "v1.0.0")
	repo.write(t, "README.md", "changed")
	refuses("has changes")
}
