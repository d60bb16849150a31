package payload

import (
	"errors"
	"log"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
)

type (
	ownTime    time.Time
	ownTimeout time.Duration
	ownCount   uint
	textUUID   string
	ownLevel   int // a string in JSON, whose zero value cannot be read
)

func (l ownLevel) MarshalText() ([]byte, error) { return []byte(strings.Repeat("*", int(l))), nil }

func (l *ownLevel) UnmarshalText(text []byte) error {
	*l = ownLevel(len(text))
	if *l == 0 {
		return errors.New("no stars")
	}
	return nil
}

func init() {
	Register[ownTime, time.Time]()
	Register[ownTimeout, time.Duration]()
	Register[ownCount, uint32]()
	Register[textUUID, uuid.UUID]()
	RegisterText[ownLevel, string]()
}

func TestCustomTypesNeedNoMethods(t *testing.T) {
	t.Parallel()
	var v struct {
		At      ownTime    `json:"at" encode:"unix_seconds"`
		Timeout ownTimeout `json:"timeout"`
		ID      textUUID   `json:"id"`
		Count   ownCount   `json:"count" default:"4294967295"`
		Level   ownLevel   `json:"level" default:"**"`
	}
	const members = `{"at":5,"timeout":"PT1H","id":"00000000-0000-0000-0000-000000000001"`
	if err := Unmarshal([]byte(members+"}"), &v); err != nil {
		t.Fatal(err)
	}
	const want = members + `,"count":4294967295,"level":"**"}`
	if got, err := Marshal(v); string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
	for _, invalid := range []string{`"count":-1`, `"count":4294967296`, `"id":"x"`} {
		if Unmarshal([]byte(members+","+invalid+"}"), &v) == nil {
			t.Errorf("%s was accepted", invalid)
		}
	}
}

func TestRegisterSaysWhatATypeLacks(t *testing.T) {
	defer func() {
		if got, _ := recover().(string); !strings.Contains(got, "MarshalText and UnmarshalText") {
			t.Errorf("got the panic %q, want advice", got)
		}
	}()
	Register[int16, string]()
}

func TestUnreadableCustomValueIsRefused(t *testing.T) {
	for _, v := range []any{
		struct{ Stars ownLevel }{},
		struct{ Stars *Nullable[ownLevel] }{Value(ownLevel(0))},
	} {
		_, err := Marshal(v)
		if err == nil || !strings.Contains(err.Error(), "Stars: not a valid") {
			t.Errorf("%T: got %v, want an error that names the field", v, err)
		}
	}
}

func TestAnAliasLeavesOtherFieldsTheirRules(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	Register[uuid.UUID, uuid.UUID]()
	if logged.Len() > 0 {
		t.Errorf("got %q, want no warning for a type that stands for itself", &logged)
	}

	Register[string, uuid.UUID]()
	Register[uuid.UUID, string]()
	RegisterEnum(false, "web")
	RegisterEnum[int64](false, 1)
	if got := strings.Count(logged.String(), "is an alias"); got != 4 {
		t.Errorf("got %d warnings, want 4: %s", got, &logged)
	}

	var v struct {
		Note     string `json:"note"`
		Quantity int64  `json:"quantity"`
	}
	const want = `{"note":"","quantity":5}`
	if err := Unmarshal([]byte(want), &v); err != nil {
		t.Fatal(err)
	}
	if got, err := Marshal(v); string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
	if _, err := Marshal(struct{ ID uuid.UUID }{}); err == nil {
		t.Error("the zero UUID was accepted")
	}
}
