package operate

import (
	"errors"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestTableAlignsRowsWhoseLastCellIsEmpty(t *testing.T) {
	var got strings.Builder
	rows := newTable(&got)
	rows.row("NOTE", "ERROR")
	rows.row("queued", "")
	rows.row("retrying", "a bug")
	rows.flush()
	if want := "NOTE      ERROR\nqueued\nretrying  a bug\n"; got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("the disk is full") }

func TestFailedJSONOutputFailsTheCommand(t *testing.T) {
	var stderr strings.Builder
	c := Config{Service: service.Config{Store: memstore.New(1)}}
	code := Run(t.Context(), c,
		Process{Args: []string{"status", "--json"}, Stdout: fullDisk{}, Stderr: &stderr})
	if code != ExitFailed || stderr.String() != "the disk is full\n" {
		t.Errorf("got exit code %d and %q, want the failure of the write", code, &stderr)
	}
}
