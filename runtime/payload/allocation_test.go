package payload_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/payload"
)

// sparse takes 1 KiB in memory and two bytes in JSON.
type sparse struct {
	_    [1000]byte
	More []sparse `json:"more,omitempty"`
}

type sparseUnion interface{ isSparse() }

func (sparse) isSparse() {}

var _ = payload.RegisterUnion(payload.Union[sparseUnion]{
	Members: map[string]sparseUnion{"object": sparse{}},
})

type cents float64

func (c cents) Validate() error { return payload.MultipleOf("", &c, 0.01) }

type bulky struct {
	Numbers   []int64            `json:"numbers,omitempty"`
	Cents     []*cents           `json:"cents,omitempty"`
	Durations []time.Duration    `json:"durations,omitempty"`
	Strings   []string           `json:"strings,omitempty"`
	Lists     [][]int64          `json:"lists,omitempty"`
	Maps      []map[string]int64 `json:"maps,omitempty"`
	Raw       json.RawMessage    `json:"raw,omitempty"`
	Structs   []sparse           `json:"structs,omitempty"`
	Pointers  []*sparse          `json:"pointers,omitempty"`
	Unions    []sparseUnion      `json:"unions,omitempty"`
	Map       map[string]sparse  `json:"map,omitempty"`
}

// megabyteOf returns a payload of about 1 MiB with one list.
func megabyteOf(member, element string) string {
	return `{"` + member + `":[` + strings.Repeat(element+",", 1<<20/(len(element)+1)) + element +
		"]}"
}

func nested(levels int, inner string) string {
	return `{"structs":[` + strings.Repeat(`{"more":[`, levels) + inner +
		strings.Repeat("]}", levels+1)
}

// decodeWithin fails the test if decoding allocates more than 40 MiB. Callers must not be parallel.
func decodeWithin(t *testing.T, name, text string, decode func([]byte, any) error) error {
	t.Helper()
	data := []byte(text)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := decode(data, new(bulky))
	runtime.ReadMemStats(&after)
	used := float64(after.TotalAlloc-before.TotalAlloc) / (1 << 20)
	if t.Logf("%s: %.1f MiB", name, used); used > 40 {
		t.Errorf("%s: want at most 40 MiB", name)
	}
	return err
}

func TestUnmarshalAllocatesLittleBeyondItsResult(t *testing.T) {
	for _, c := range []struct {
		name, text string
		valid      bool
	}{
		{"numbers", megabyteOf("numbers", "0"), true},
		{"named scalars", megabyteOf("cents", "1"), true},
		{"durations", megabyteOf("durations", `"P1D"`), true},
		{"escapes", megabyteOf("strings", `"\n"`), true},
		{"lists", megabyteOf("lists", "[]"), true},
		{"raw JSON", megabyteOf("raw", `{"":{"":0}}`), true},
		{"unknown member", megabyteOf("other", `{"":{"":0}}`), true},
		{"wrong elements", megabyteOf("structs", "0"), false},
		{"deep error", nested(4900, "0"), false},
	} {
		if err := decodeWithin(t, c.name, c.text, payload.Unmarshal); (err == nil) != c.valid {
			t.Errorf("%s: got %.100v, want valid: %t", c.name, err, c.valid)
		}
	}
}

func TestUnmarshalLimitedRejectsLargeResults(t *testing.T) {
	var entries strings.Builder
	for i := 0; entries.Len() < 1<<20; i++ {
		fmt.Fprintf(&entries, `"%x":{},`, i)
	}
	for name, text := range map[string]string{
		"structs":  megabyteOf("structs", "{}"),
		"nested":   megabyteOf("structs", `{"more":[{},{},{},{},{},{},{},{},{}]}`),
		"pointers": megabyteOf("pointers", "{}"),
		"unions":   megabyteOf("unions", "{}"),
		"maps":     megabyteOf("maps", `{"":0}`),
		"map":      `{"map":{` + entries.String() + `"":{}}}`,
	} {
		err := decodeWithin(t, name, text, payload.UnmarshalLimited)
		if !errors.Is(err, payload.ErrTooLarge) {
			t.Errorf("%s: got %v, want ErrTooLarge", name, err)
		}
	}
	if err := payload.UnmarshalLimited([]byte(megabyteOf("numbers", "0")), new(bulky)); err != nil {
		t.Errorf("a dense list: %v", err)
	}
}

func TestLimitsDoNotApplyToStoredEvents(t *testing.T) {
	t.Parallel()
	for want, text := range map[int]string{
		1:     nested(600, "{}"),
		20001: `{"structs":[` + strings.Repeat("{},", 20000) + "{}]}",
	} {
		var v bulky
		if payload.UnmarshalLimited([]byte(text), &v) == nil {
			t.Errorf("UnmarshalLimited accepted %.30s", text)
		}
		if err := payload.Unmarshal([]byte(text), &v); err != nil || len(v.Structs) != want {
			t.Errorf("got %d elements and %v, want %d", len(v.Structs), err, want)
		}
	}
}
