package importer_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/importer"
)

// importSchemas updates a catalogue from JSON Schemas, in a directory that has no others. schemas
// has the properties of each, by its path. The returned text is "" if the update is refused.
func importSchemas(t *testing.T, existing string, schemas map[string]string) (text, notes string) {
	t.Helper()
	o := importer.Options{Dir: t.TempDir(), Name: "outbox.yaml", Service: "shop", Topic: "shop"}
	for name, properties := range schemas {
		file := filepath.Join(o.Dir, name)
		title := strings.TrimSuffix(filepath.Base(name), ".json")
		schema := fmt.Sprintf(`{"title": %q, %s`, title, objectOf(properties)[1:])
		must(t, os.MkdirAll(filepath.Dir(file), 0o700))
		must(t, os.WriteFile(file, []byte(schema), 0o600))
		o.Files = append(o.Files, name)
	}
	o.Existing, o.ExistingDir = []byte(existing), os.DirFS(o.Dir)

	r, err := importer.Import(t.Context(), o)
	must(t, err)
	if r.Files != nil {
		text = string(r.Files[0].Data)
	}
	return text, fmt.Sprint(r.Diagnostics)
}

func objectOf(properties string) string {
	return `{"type": "object", "additionalProperties": false, "properties": {` + properties + `}}`
}

const catalogueHead = `outboxgen: 1
service: shop
go: {package: events, dir: events}
database: {engine: sqlite}
defaults: {topic: shop}
events:
`

func TestUpdateRefusesMarkedDataThatMayHaveMoved(t *testing.T) {
	t.Parallel()
	const marked = `{type: "string?", pii: true}`
	const flat = `{email: ` + marked + `}`
	const mail = `"mail": {"type": "string"}`
	contact := `"contact": ` + objectOf(mail)
	for _, test := range []struct{ name, payload, properties, holder string }{
		{"into a new struct", flat, contact, "contact"},
		{"two levels down", flat, `"owner": ` + objectOf(contact), "owner"},
		{"into a list", flat, `"all": {"type": "array", "items": ` + objectOf(mail) + `}`, "all"},
		{"into raw JSON", flat, `"extra": {}`, "extra"},
		{"into an existing struct", `{email: ` + marked + `, contact: "Contact?"}`, contact, "mail"},
		{"out of a struct", `{person: "Person?"}`, mail, "mail"},
		{"out of a marked struct", `{who: {type: "Contact?", pii: true}}`,
			`"years": {"type": "integer"}`, "years"},
		{"nowhere", flat, `"size": ` + objectOf(`"width": {"type": "integer"}`), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			existing := catalogueHead + "  user.added@1:\n    payload: " + test.payload + `
types:
  Contact: {fields: {age: "int64?"}}
  Person: {fields: ` + flat + "}\n"
			text, notes := importSchemas(t, existing,
				map[string]string{"UserAdded.json": test.properties})

			want := "may now be in " + test.holder + ";"
			if test.holder == "" {
				want = "no longer has email, which was marked as pii"
			}
			if isRefused := text == ""; isRefused != (test.holder != "") {
				t.Errorf("refused: %v; the catalogue:\n%s", isRefused, text)
			}
			if !strings.Contains(notes, want) {
				t.Errorf("got %s, want %q", notes, want)
			}
		})
	}
}

func TestUpdateFollowsMovedFiles(t *testing.T) {
	t.Parallel()
	// The team has renamed the event of UserAdded, and deleted that of UserLeft.
	const existing = catalogueHead + `  member.joined@1:
    # imported from schemas/UserAdded.json#UserAdded
    payload:
      email: {type: "string?", pii: true}

# import --update has seen: schemas/UserAdded.json#UserAdded
# import --update has seen: schemas/UserLeft.json#UserLeft
`
	const email = `"email": {"type": "string"}`
	moved := map[string]string{"v2/UserAdded.json": email, "v2/UserLeft.json": email}

	text, notes := importSchemas(t, existing, moved)
	if want := strings.ReplaceAll(existing, "schemas/", "v2/"); text != want {
		t.Fatalf("got:\n%s\nwant:\n%s\n%s", text, want, notes)
	}

	moved["depots/UserLeft.json"] = email
	added, notes := importSchemas(t, text, moved)
	if !strings.Contains(added, "# imported from depots/UserLeft.json") {
		t.Errorf("a namesake of a moved message has no event:\n%s\n%s", added, notes)
	}

	text, notes = importSchemas(t, existing, moved)
	if text != "" || !strings.Contains(notes, "correct its path") {
		t.Errorf("got %s, want a refusal because two files may be the moved one", notes)
	}
}
