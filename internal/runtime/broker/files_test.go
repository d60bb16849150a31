//go:build unix

package broker

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

func TestPipeCanBeReadAgain(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	_, err = w.WriteString("secret")
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got, err := ReadSecretFile(fmt.Sprint("/dev/fd/", r.Fd())); string(got) != "secret" {
			t.Fatalf("got %q, %v; want the secret", got, err)
		}
	}
}
