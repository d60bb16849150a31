package precompiled

import (
	"cmp"
	"io/fs"
	"regexp"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/internal/debezium"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/sql"
)

// withPlaceholders returns db with the names that the archives use.
func withPlaceholders(db catalogue.Database) catalogue.Database {
	db.Schema, db.Prefix = "", "zqprefix_"
	db.Prefixes = catalogue.Prefixes{Inbox: "zqinbox_", Jobs: "zqjobs_", Idempotency: "zqkeys_"}
	if dialect.Of(db.Engine).IsSystem != nil {
		db.Schema = "zqschema"
	}
	return db
}

var (
	placeholderModel = regexp.MustCompile(`Zq\w+`)
	wordStart        = regexp.MustCompile(`([a-z0-9])([A-Z])`)
	lockKeyCall      = regexp.MustCompile(`lockKey "([^"]+)"`)
)

// renamer returns a function that replaces the placeholders in Go code with db's names.
func renamer(db catalogue.Database) func(string) string {
	from := withPlaceholders(db)
	var qualifier, copySchema, modelSchema string
	if db.Schema != "" {
		qualifier, copySchema = `"`+db.Schema+`".`, `"`+db.Schema+`", `
		if db.Schema != "public" {
			modelSchema = db.Schema + "_"
		}
	}
	names := strings.NewReplacer(append(lockKeys(from, db),
		debezium.NamesOf(from, "").Publication, debezium.NamesOf(db, "").Publication,
		`"zqschema".`, qualifier, `"zqschema", `, copySchema, "zqschema_", modelSchema,
		"zqschema", cmp.Or(db.Schema, "public"),
		from.Prefix, db.Prefix,
		from.Prefixes.Inbox, db.PrefixOf("inbox"),
		from.Prefixes.Jobs, db.PrefixOf("job"),
		from.Prefixes.Idempotency, db.PrefixOf("idempotency_key"),
	)...)
	return func(code string) string {
		// The names of db are in lower case, so they never match placeholderModel.
		return placeholderModel.ReplaceAllStringFunc(names.Replace(code), func(m string) string {
			table := strings.ToLower(wordStart.ReplaceAllString(m, "${1}_$2"))
			return modelName(names.Replace(table))
		})
	}
}

// lockKeys returns old and new strings for strings.NewReplacer: each advisory lock key in the
// queries of from, followed by the corresponding key of to.
func lockKeys(from, to catalogue.Database) (pairs []string) {
	key := dialect.Of(to.Engine).LockKey
	files, _ := fs.Glob(embedded.Templates, to.Engine+"/queries/*") // The pattern is valid.
	for _, file := range files {
		text, _ := embedded.Templates.ReadFile(file) // The file is embedded.
		for _, m := range lockKeyCall.FindAllStringSubmatch(string(text), -1) {
			pairs = append(pairs, key(sql.Channel(from)+"/"+m[1]), key(sql.Channel(to)+"/"+m[1]))
		}
	}
	return pairs
}

// modelName returns the name of sqlc's struct for a table whose last word is already singular.
func modelName(table string) string {
	// One of sqlc's inflection rules matches the start of a name, and overrides those for its end.
	if rest, ok := strings.CutPrefix(table, "oxen"); ok {
		table = "ox" + strings.Replace(rest, "outbox_metum", "outbox_meta", 1)
	}
	var name string
	for word := range strings.SplitSeq(table, "_") {
		if word == "id" {
			name += "ID"
		} else if word != "" {
			name += strings.ToUpper(word[:1]) + word[1:]
		}
	}
	if name[0] <= '9' {
		return "_" + name
	}
	return name
}
