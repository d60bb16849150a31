package api_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/tools/txtar"

	"github.com/outboxgen/outboxgen/internal/skew/api"
)

func TestRecordedAPIRevealsBreaks(t *testing.T) {
	const source = `package p
		const Limit = limit; const limit = 1
		type Config struct{ base; n int }
		type base struct{}
		func (base) Close() {}
		type Handler interface{ Handle() }
		func New(int) {}`
	tree := func(text string) *api.Tree {
		return api.NewTree(".", fstest.MapFS{"p/p.go": {Data: []byte(text)}})
	}
	data, err := tree(source).Record("p")
	if err != nil {
		t.Fatal(err)
	}
	recorded, err := txtar.FS(txtar.Parse(data))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		from, to string
		breaks   bool
	}{
		{"n int", "n, Added int", false},
		{"(base) Close", "(Config) Close", false},
		{"limit = 1", "limit = 2", true},
		{"n int", "n []int", true},
		{"Close", "Stop", true},
		{"Handle()", "Handle(); Close()", true},
		{"New(int)", "New(int, ...bool)", true},
	} {
		changed := tree(strings.Replace(source, c.from, c.to, 1))
		got, err := api.Breaks(api.NewTree(".", recorded), changed, "p")
		if err != nil || len(got) > 0 != c.breaks {
			t.Errorf("%q to %q: got %q, %v", c.from, c.to, got, err)
		}
	}
}
