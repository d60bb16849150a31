package postgres

import (
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func TestEachVersionAndEncodingIsAcceptedOrRefused(t *testing.T) {
	for _, test := range []struct {
		version               int32
		server, client        string
		isRefused, isHopeless bool
	}{
		{130020, "UTF8", "UTF8", true, true},
		{140000, "UTF8", "UTF8", false, false},
		{180001, "UTF8", "UTF8", false, false},
		{180001, "SQL_ASCII", "UTF8", true, true},
		{180001, "LATIN1", "UTF8", true, true},
		{180001, "UTF8", "SQL_ASCII", true, false},
		{180001, "UTF8", "LATIN1", true, false},
	} {
		err := Description{
			Service: "shop", InOrder: true, Forgets: true,
			Version: test.version, ServerEncoding: test.server, ClientEncoding: test.client,
		}.Check("shop")
		isHopeless := errors.Is(err, eventstore.ErrUnusable)
		if (err != nil) != test.isRefused || isHopeless != test.isHopeless {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
