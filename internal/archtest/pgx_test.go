package archtest

import (
	"regexp"
	"testing"
)

// Users build with the latest pgx, which adds methods to its interfaces in minor releases.
func TestStoreTypesEmbedThePgxInterfacesThatTheyImplement(t *testing.T) {
	t.Parallel()
	source := []byte(readFiles(t, `^templates/postgresql/.*\.go\.tmpl$`) +
		readFiles(t, `^internal/runtime/store/postgres/.*\.go$`))
	for embedded, method := range map[string]string{
		"pgx.BatchResults": "QueryRow", "pgx.Rows": "Next",
	} {
		types := regexp.MustCompile(`func \(\w+ \*?(\w+)\) `+method+`\(\)`).
			FindAllSubmatch(source, -1)
		if len(types) == 0 {
			t.Errorf("no type implements %s", embedded)
		}
		for _, match := range types {
			name := string(match[1])
			if !regexp.MustCompile(`type ` + name + ` struct {\s*` + embedded).Match(source) {
				t.Errorf("%s must embed %s as its first field", name, embedded)
			}
		}
	}
}
