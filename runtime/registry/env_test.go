package outboxregistry

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

func TestOnlyTheDefaultClientReplacesSilentConnections(t *testing.T) {
	t.Setenv(addressVariable, "https://registry.invalid")
	roundTripper := func(options ...sr.ClientOpt) http.RoundTripper {
		web := FromEnv(nil, options...).client.OptValue(sr.HTTPClient).(*http.Client)
		return web.Transport.(*authoriser).next
	}

	if _, ok := roundTripper().(*broker.RotatingHTTP); !ok {
		t.Errorf("got %T by default, want *rotating.HTTP", roundTripper())
	}
	own := new(http.Transport)
	if got := roundTripper(sr.HTTPClient(&http.Client{Transport: own})); got != own {
		t.Errorf("got %T, want the program's own transport", got)
	}
}
