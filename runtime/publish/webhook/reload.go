package outboxwebhook

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	outboxtransport "github.com/outboxgen/outboxgen/runtime/transport"
)

// target holds WEBHOOK_URL and WEBHOOK_SECRETS.
type target struct {
	Endpoint
	keys keyring
}

// followTarget returns a function that returns the current target. Unset variables leave the given
// values. An invalid first value is reported only by the publisher or receiver that needs it.
func followTarget(env *outboxtransport.Env, given Endpoint, hasTLS bool) func() target {
	var hadURL, hadKeys bool
	return outboxtransport.Reloading(env, func(env *outboxtransport.Env) target {
		e := given
		e.URL = cmp.Or(env.Secret("WEBHOOK_URL"), e.URL)
		if secrets := broker.List(env.Secret("WEBHOOK_SECRETS")); len(secrets) > 0 {
			e.Secrets = secrets
		}
		if hasTLS && !strings.HasPrefix(cmp.Or(e.URL, "https:"), "https:") {
			env.Errorf("TLS is configured, but WEBHOOK_URL does not start with https://")
		}
		if _, err := parseURL(e.URL); err == nil {
			hadURL = true
		} else if hadURL {
			env.Errorf("WEBHOOK_URL: %w", err)
		}
		keys, err := parseSecrets(e.Secrets)
		if err == nil {
			hadKeys = true
		} else if hadKeys {
			env.Errorf("WEBHOOK_SECRETS: %w", err)
		}
		return target{e, keys}
	})
}

func (e *endpoint) latest() (address string, keys keyring) {
	if e.reload == nil {
		return e.url.String(), e.keys
	}
	t := e.reload()
	return t.URL, t.keys
}

func (r *Receiver) latestKeys() keyring {
	if r.reload == nil {
		return r.keys
	}
	return r.reload().keys
}

// reloadingVerifier verifies each request with the current secrets.
type reloadingVerifier func() Verifier

func followVerifier(
	env *outboxtransport.Env, variable string, scheme func(secrets ...string) (Verifier, error),
) reloadingVerifier {
	return outboxtransport.Reloading(env, func(env *outboxtransport.Env) Verifier {
		v, err := scheme(broker.List(env.Secret(variable))...)
		if err != nil {
			env.Errorf("%s: %w", variable, err)
		}
		return v
	})
}

func (v reloadingVerifier) Verify(h http.Header, body []byte) (Verified, bool) {
	return v().Verify(h, body)
}
