package scrub_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"mime"
	"net/mail"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

type order struct {
	ID     string            `json:"id"`
	Email  string            `json:"email"`
	Lines  []line            `json:"lines"`
	Labels map[string]string `json:"labels"`
	Pay    method            `json:"pay"`
	Rest   map[string]string `json:"-" rest:"true"`
}

type line struct {
	SKU string `json:"sku"`
	For string `json:"for"`
}

type method interface{ method() }

type card struct {
	Holder string `json:"holder"`
}

func (card) method() {}

var (
	_ = payload.RegisterUnion(
		payload.Union[method]{Tag: "kind", Members: map[string]method{"card": card{}}})
	schema = scrub.Schema{Value: order{}, Public: []string{"id", "lines/sku", "pay/kind"}}
)

func source(data string) scrub.Source { return scrub.Source{Schema: schema, Data: []byte(data)} }

// clean returns the cleaned text, with # for each mask.
func clean(text string, sources ...scrub.Source) string {
	err := scrub.Error(context.Background(), errors.New(text), sources...)
	return strings.ReplaceAll(err.Error(), scrub.Hidden, "#")
}

func TestPersonalValuesAreRemovedAtAnyDepth(t *testing.T) {
	s := source(`{"id": "order-17", "email": "ann@shop.example", "lines": [{"sku": "TEA-100",
		"for": "Beatrix"}], "labels": {"carl": "brother"}, "pay": {"kind": "card", "holder": "Dora"},
		"eve@rest": "x7", "newer": [1234567, 2.5e6, true, null, "1990-05-17T08:30:00Z", "c2Nhbm5lZA=="],
		"email": "again"}`)
	for text, want := range map[string]string{
		"order-17 TEA-100 card holder email":         "order-17 TEA-100 card holder email",
		"ann@shop.example, again, Beatrix and Dora":  "#, #, # and #",
		"carl is a brother; eve@rest is x7":          "# is a #; # is #",
		"ANN@SHOP.EXAMPLE, xann@shop.examplex":       "#, x#x",
		"1234567 1.234567e+06 2500000 true null":     "# # # # null",
		"born 1990-05-17 08:30:00 +0000, 1990-05-17": "born # +0000, #",
		"bytes 7363616e6e6564":                       "bytes #",
	} {
		if got := clean(text, s); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestQuotedAndEncodedValuesAreRemoved(t *testing.T) {
	const value = "Zoë \"O'B\\\" <z&\n😀"
	data, _ := json.Marshal(map[string]string{"id": "order-17", "email": value})
	quoted, _ := json.Marshal(value)
	for text, want := range map[string]string{
		fmt.Sprintf("%q", value):                            `"#"`,
		fmt.Sprintf("%+q", value):                           `"#"`,
		string(quoted):                                      `"#"`,
		strconv.Quote(string(quoted)):                       `"\"#\""`,
		`Zo\u00eb \"O'B\\\" <z&\n\ud83d\ude00`:              "#",
		`Zo\303\253 "O'B\\" <z&\012\xF0\x9F\x98\x80`:        "#",
		strings.ReplaceAll(value, "'", "''"):                "#",
		url.QueryEscape(value):                              "#",
		html.EscapeString(value):                            "#",
		fmt.Sprintf(`\x%x`, value):                          `\x#`,
		fmt.Sprintf("X'%X'", data):                          "X'#'",
		fmt.Sprintf(`(\x%.14x...)`, data):                   `(\x#...)`,
		fmt.Sprint(data):                                    "[#]",
		fmt.Sprintf("%#v", data):                            "[]byte{#}",
		base64.StdEncoding.EncodeToString(data):             "#",
		"/in/" + base64.RawURLEncoding.EncodeToString(data): "#",
		"DETAIL: Key (id, email)=(order-17, " + value + ") already exists.": "" +
			"DETAIL: Key (id, email)=(order-17, #) already exists.",
		"entry 'order-17-Zoë' for key 'email'": "entry 'order-17-#' for key 'email'",
		"entry 'Zo\xc3...'":                    "entry '#...'",
		"near '" + value[4:] + "'":             "near '#'",
	} {
		if got := clean("no: "+text+" (1062)", source(string(data))); got != "no: "+want+" (1062)" {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestValuesAreRemovedInAnyCaseAndFromMailHeaders(t *testing.T) {
	long := strings.Repeat("Žofie Černá,", 9) + "Jr"
	for _, c := range []struct{ value, text, want string }{
		{"Zoë Märker", "ZOË MÄRKER", "#"},
		{"ZOË", "zoë", "#"},
		{"Zoë", `ZO\u00cb`, "#"},
		{"Groß", "GROSS GROẞ", "# #"},
		{"WEISS", "Weiß", "#"},
		{"Işık İnci", "IŞIK İNCİ, ışık i\u0307nci", "#, #"},
		{"Οδυσσέας", "ΟΔΥΣΣΈΑΣ ΟΔΥΣΣΕΑΣ", "# #"},
		{"Ирина Петрова", "Ⱥ ИРИНА...", "Ⱥ #..."},
		{"Zoë Märker", (&mail.Address{Name: "Zoë Märker", Address: "a@b"}).String(), "# <a@b>"},
		{long, mime.QEncoding.Encode("utf-8", strings.ToUpper(long)), "#"},
		{long, mime.BEncoding.Encode("utf-8", long), "#"},
		{"Zoë Märker", "=?ISO-8859-1?Q?Zo=EB_M?=\r\n =?ISO-8859-1?B?5HJrZXI=?=", "#"},
		{"Zoë Smith", "=?utf-8?q?Zo=C3=AB?= Smith", "#"},
		{"Zoë Märker", "=?utf-8?q?Zo=C3=AB_M...", "#"},
		{"Zoë Märker", "Dear Zo=C3=AB M=C3=\r\n=A4rker", "Dear #"},
		{"Zoë", "=?utf-8?q?Chlo=C3=AB?= CHLOË", "=?utf-8?q?Chlo=C3=AB?= CHLOË"},
	} {
		got := clean("no: "+c.text+" (550)", source(`{"email": "`+c.value+`"}`))
		if got != "no: "+c.want+" (550)" {
			t.Errorf("%q became %q, want %q", c.text, got, c.want)
		}
	}
}

func TestShortValuesDoNotShredTheText(t *testing.T) {
	s := source(`{"email": ["a", "NO", "Ann", 2, 42, "", " ", "data", "customer@shop.example"]}`)
	for text, want := range map[string]string{
		"a plan: no 2 customers (42601)": "a plan: no 2 customers (42601)",
		`Key (x, y)=(a, 2), "a", n=2`:    `Key (x, y)=(#, #), "#", n=#`,
		"ann is 42 in NO":                "# is # in #",
		"twice " + scrub.Hidden:          "twice #",
	} {
		if got := clean(text, s); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestLongInputIsCutAndCleaned(t *testing.T) {
	long := strings.Repeat("ab", 1<<19)
	if got := clean("bad "+long, source(`{"email": "`+long+`"}`)); got != "bad #…" {
		t.Errorf("got %.100q", got)
	}
	deep := strings.Repeat("[", 20_000) + `"ann@shop.example"` + strings.Repeat("]", 20_000)
	if got := clean("bad ann@shop.example", source(deep)); got != "bad #" {
		t.Errorf("got %q", got)
	}
}

type detailed struct{ email string }

func (e *detailed) Error() string        { return "refused" + e.email[:0] }
func (e *detailed) LogValue() slog.Value { return slog.StringValue(e.email) }

func TestCleanedErrorWrapsTheOriginal(t *testing.T) {
	ctx, s := t.Context(), source(`{"email": "ann@shop.example"}`)
	original := &detailed{"ann@shop.example"}
	err := scrub.Error(ctx, fmt.Errorf("%w ann@shop.example: %w", original, io.EOF), s)
	var found *detailed
	if !errors.Is(err, io.EOF) || !errors.As(err, &found) || found != original {
		t.Errorf("%v does not wrap its causes", err)
	}
	var out strings.Builder
	slog.New(slog.NewJSONHandler(&out, nil)).Info(fmt.Sprintf("%v %+v %#v %q", err, err, err, err),
		"wrapped", err, "direct", scrub.Error(ctx, original, s))
	if strings.Contains(out.String(), "ann@") {
		t.Errorf("the value is printed: %s", &out)
	}
	if got := scrub.Error(ctx, io.EOF, s); got != io.EOF {
		t.Errorf("an error without values became %#v", got)
	}
	if got := scrub.Error(ctx, (*detailed)(nil), s); got.Error() != "<nil>" {
		t.Errorf("a nil pointer became %v", got)
	}
}

func TestOnlyCleanedErrorsAreShown(t *testing.T) {
	const email = "ann@shop.example"
	scrub.Constant("a constant")
	public := scrub.Schema{Value: line{}, Public: []string{"sku", "for"}}
	data, quoting := []byte(`{"email": "`+email+`"}`), errors.New("bad "+email)
	for name, c := range map[string]struct {
		err           error
		subject       scrub.Source
		stored, shown string
	}{
		"personal":       {quoting, source(string(data)), "bad # [cleaned]", "bad #"},
		"unknown type":   {quoting, scrub.Event("new@1", data), "bad #", "#"},
		"not JSON":       {quoting, source("\x00" + email + "\x02"), "bad #", "#"},
		"unknown member": {quoting, scrub.Source{Schema: public, Data: data}, "bad #", "bad #"},
		"forged":         {errors.New("x [cleaned]"), scrub.Source{}, "x", "#"},
		"constant": {errors.New("a constant"), source(`"constant"`),
			"a constant", "a constant"},
		"safe": {fmt.Errorf("a constant: %w", scrub.Safe(io.EOF)), scrub.Source{},
			"a constant: EOF [cleaned]", "a constant: EOF"},
		"wrapped safe": {fmt.Errorf("Ann: %w", scrub.Safe(io.EOF)), scrub.Source{},
			"Ann: EOF", "#"},
	} {
		stored := scrub.Stored(t.Context(), c.err, c.subject)
		shown := scrub.Shown(stored, c.subject, false)
		got := strings.ReplaceAll(stored+"|"+shown, scrub.Hidden, "#")
		if want := c.stored + "|" + c.shown; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if got := scrub.Shown("older "+email, source(""), false); got != scrub.Hidden {
		t.Errorf("an older release's error is shown as %q", got)
	}
}

func TestScopeKeepsTheLatestSources(t *testing.T) {
	ctx := &scrub.Scope{Context: t.Context()}
	for n := range 1001 {
		scrub.Note(ctx, source(fmt.Sprintf(`{"email": "user%d"}`, n)))
	}
	got := scrub.Error(ctx, errors.New("user0 user1 user1000")).Error()
	if want := "user0 " + scrub.Hidden + " " + scrub.Hidden; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSuccessAllocatesNothing(t *testing.T) {
	ctx, s := &scrub.Scope{Context: t.Context()}, source(`{}`)
	if n := testing.AllocsPerRun(10, func() { _ = scrub.Error(ctx, nil, s) }); n != 0 {
		t.Errorf("got %v allocations", n)
	}
}

func TestRedactHidesTheNamesInARestField(t *testing.T) {
	got := schema.Redact([]byte(`{"id": "1", "email": "x", "a@shop.example": "y", "b": "z"}`))
	want := `{"#":"#","email":"#","id":"1"}`
	if got := strings.ReplaceAll(string(got), scrub.Hidden, "#"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

//go:noinline
func stackWith(struct{ a, b int64 }) string { return scrub.Stack() }

func TestStackOmitsArguments(t *testing.T) {
	stack := stackWith(struct{ a, b int64 }{0x1e240, 7})
	if !strings.Contains(stack, "stackWith(...)") || strings.Contains(stack, "0x1e240") {
		t.Error(stack)
	}
}

func BenchmarkError(b *testing.B) {
	s := source(`{"id": "order-17", "email": "ann@shop.example", "lines": [{"for": "Beatrix"}]}`)
	err := errors.New(`ERROR: invalid input syntax for type uuid: "ann@shop.example" (SQLSTATE 22P02)`)
	for b.Loop() {
		_ = scrub.Error(context.Background(), err, s)
	}
}

func FuzzValueIsRemoved(f *testing.F) {
	f.Add("x \\", `Zoë "O'Brien"`, "%4")
	f.Fuzz(func(t *testing.T, before, value, after string) {
		value = strings.TrimSpace(strings.ToValidUTF8(value, "?"))
		data, _ := json.Marshal(value)
		text := clean(before+value+after, source(`{"email": `+string(data)+`}`))
		if len(value) >= 8 && !strings.Contains(value, "#") && strings.Contains(text, value) {
			t.Errorf("%q remains in %q", value, text)
		}
	})
}
