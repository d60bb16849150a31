package operate

import (
	"cmp"
	"errors"
	"flag"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/refdoc"
)

const settingsPage = "../../docs/reference/settings.md"

// roleTitles maps the parts of service.Config to the headings of their settings.
var roleTitles = map[string]string{
	"Relay": "Relay", "Subscriber": "Consumers", "KeepSlowSets": "Consumers",
	"Jobs": "Jobs", "Workers": "Jobs", "API": "Endpoints",
}

var (
	flagName = regexp.MustCompile(`--[a-z-]+`)
	number   = regexp.MustCompile(`\d+`)
)

func TestHelpHasTheDefaultsThatTheFieldsDocument(t *testing.T) {
	checked := 0
	callWithFlags(t, "run").flags.VisitAll(func(f *flag.Flag) {
		if !isSetting(f) {
			return
		}
		_, _, inHelp := refdoc.Flag(f)
		for path, inComment := range fieldsSetBy(t, f.Name) {
			for _, want := range number.FindAllString(strings.ReplaceAll(inComment, ",", ""), -1) {
				checked++
				if !slices.Contains(number.FindAllString(inHelp, -1), want) {
					t.Errorf("--%s has the default %q, but %s has %q",
						f.Name, inHelp, path, inComment)
				}
			}
		}
	})
	if checked == 0 {
		t.Error("found no default in the comments of the fields")
	}
}

func TestHelpPrefersTheDefaultsOfTheProgram(t *testing.T) {
	var config Config
	config.Service.Subscriber.HandleTimeout = time.Minute
	config.Service.Subscriber.MaxWaiting = 7
	var help strings.Builder
	c := newCall(config, Process{Args: []string{"--help"}, Stdout: &help}, command{name: "run"})
	if err := c.parseOptions(); !errors.Is(err, errHelp) {
		t.Fatalf("run --help: %v", err)
	}

	for _, want := range []string{
		"handler [$OUTBOXGEN_HANDLE_TIMEOUT] (default 1m0s)\n",
		"none [$OUTBOXGEN_MAX_WAITING] (default 7)\n",
		"leases (default 30s) [$OUTBOXGEN_LEASE]\n",
	} {
		if !strings.Contains(help.String(), want) {
			t.Errorf("the help lacks %q:\n%s", want, &help)
		}
	}
}

func TestSettingsReferenceIsCurrent(t *testing.T) {
	groups := map[string][][]string{}
	callWithFlags(t, "run").flags.VisitAll(func(f *flag.Flag) {
		if isSetting(f) {
			title, row := describeSetting(t, f)
			groups[title] = append(groups[title], row)
		}
	})
	var section refdoc.Section
	titles := []string{"Process", "Several roles", "Relay", "Consumers", "Jobs", "Endpoints"}
	for _, title := range titles {
		section.Paragraph("### %s", title)
		section.Table(groups[title], "Flag, variable and Go field", "Meaning", "Default")
	}
	section.Check(t, settingsPage, "settings")
}

// isSetting reports whether a flag has an environment variable.
func isSetting(f *flag.Flag) bool { return strings.Contains(f.Usage, "[$"+variable(f)+"]") }

func describeSetting(t *testing.T, f *flag.Flag) (title string, row []string) {
	name, meaning, initial := refdoc.Flag(f)
	meaning, _, _ = strings.Cut(meaning, " [$")
	names := []string{name, refdoc.Code(variable(f))}
	fields := fieldsSetBy(t, f.Name)
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		names = append(names, refdoc.Code(path))
		part, _, _ := strings.Cut(path, ".")
		title = roleTitles[part]
	}
	if len(fields) > 1 {
		title = "Several roles"
	}
	initial = cmp.Or(flagName.ReplaceAllString(initial, "`$0`"), "not set")
	return cmp.Or(title, "Process"), []string{strings.Join(names, "<br>"), meaning, initial}
}

// fieldsSetBy sets a flag to find out which fields of service.Config it changes. It maps the path
// of each field to the default in the field's comment.
func fieldsSetBy(t *testing.T, name string) map[string]string {
	before, after := callWithFlags(t, "run"), callWithFlags(t, "run")
	accepts := func(value string) bool { return after.flags.Set(name, value) == nil }
	if !slices.ContainsFunc([]string{"1", "1s"}, accepts) {
		t.Fatalf("--%s accepts none of the sample values; add one", name)
	}
	fields := map[string]string{}
	var compare func(prefix string, a, b reflect.Value)
	compare = func(prefix string, a, b reflect.Value) {
		for i := range a.NumField() {
			field, x, y := a.Type().Field(i), a.Field(i), b.Field(i)
			switch {
			case !field.IsExported() || reflect.DeepEqual(x.Interface(), y.Interface()):
			case reflect.Indirect(x).Kind() == reflect.Struct:
				compare(prefix+field.Name+".", reflect.Indirect(x), reflect.Indirect(y))
			default:
				_, dir, _ := strings.Cut(a.Type().PkgPath(), "/runtime/")
				source := refdoc.Parse(t, "../"+dir)
				fields[prefix+field.Name], _ = source.Default(a.Type().Name(), field.Name)
			}
		}
	}
	compare("", reflect.ValueOf(before.serviceConfig()), reflect.ValueOf(after.serviceConfig()))
	return fields
}

// packageTitles has the headings of the packages that read variables. Others get their own name.
var packageTitles = map[string]string{
	"kafka": "Kafka", "nats": "NATS", "pubsub": "Pub/Sub", "rabbitmq": "RabbitMQ",
	"sqs": "SNS and SQS", "webhook": "Webhooks", "registry": "Schema registry",
	"redis": "Redis Streams", "stores": "Several stores",
}

func TestVariableReferenceIsCurrent(t *testing.T) {
	transports, _ := filepath.Glob("../publish/*") // the pattern is valid
	var section refdoc.Section
	for _, dir := range append(transports, "../registry", "../stores") {
		var rows [][]string
		for _, v := range refdoc.Parse(t, dir).Variables() {
			rows = append(rows, []string{v.Name, v.Kind, v.Field, v.Default})
		}
		if name := filepath.Base(dir); len(rows) > 0 {
			section.Paragraph("### %s", cmp.Or(packageTitles[name], name))
			section.Table(rows, "Variable", "Kind", "Go field", "Default")
		}
	}
	section.Check(t, settingsPage, "variables")
}
