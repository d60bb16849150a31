package payload_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/outboxgen/outboxgen/runtime/payload"
)

func FuzzParserAgreesWithEncodingJSON(f *testing.F) {
	for _, seed := range []string{
		" [ 1 ,\t-2.5e+3\r\n, true , null , [ ] , { } , [[{}],{}] , false ] ",
		`{ "b" : {"x":[1]} , "a":"]}\\" , "\u0062":[{"\"":"[{"}], "":0}`,
		`"\b\f\n\r\t\/\\\"\u00e9é\uD83D\uDE00"`,
		`["\ud83d", "\ude00\ud83d\ude00", "\ud83d\u0041", "\ud83d\\ude00", "\ud83dx"]`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !json.Valid([]byte(text)) || !utf8.ValidString(text) || len(text) > 1000 {
			return
		}
		var v struct{ Raw json.RawMessage }
		if err := payload.Unmarshal([]byte(` {"Raw":`+text+"}\n"), &v); err != nil {
			t.Fatal(err)
		}
		read := func(text string) (tree any) {
			d := json.NewDecoder(strings.NewReader(text))
			d.UseNumber()
			if err := d.Decode(&tree); err != nil {
				t.Fatal(err)
			}
			return tree
		}
		if !reflect.DeepEqual(read(string(v.Raw)), read(text)) {
			t.Errorf("got %s, want %s", v.Raw, text)
		}
	})
}
