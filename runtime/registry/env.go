package outboxregistry

import (
	"crypto/tls"
	"net/http"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	addressVariable = "SCHEMA_REGISTRY_URL"
	prefix          = "OUTBOXGEN_SCHEMA_REGISTRY_"
)

// FromEnv is like New, with a client that is configured by SCHEMA_REGISTRY_URL and the
// OUTBOXGEN_SCHEMA_REGISTRY_ variables listed in docs/transports/schema-registry.md. Options
// override variables. If a variable is invalid, the codec's methods return an error. Topics with
// framing: none need none of the variables.
func FromEnv(types []outbox.PayloadType, options ...sr.ClientOpt) *Codec {
	c := New(nil, types)
	secure := c.env.ReloadingTLS(prefix + "TLS")
	logins := transport.Reloading(&c.env, readLogin)
	firstTLS, firstLogin := secure(), logins()
	all := slices.Concat(connection(&c.env, firstTLS), firstLogin.options(), options)
	client, err := sr.NewClient(all...)
	if err == nil {
		// The options may have supplied the HTTP client, so it is known only now.
		web := *client.OptValue(sr.HTTPClient).(*http.Client)
		next := renewing(web.Transport, firstTLS, secure)
		web.Transport = &authoriser{next, firstLogin.header(), logins}
		client, err = sr.NewClient(append(all, sr.DialTLSConfig(nil), sr.HTTPClient(&web))...)
	}
	if err != nil && c.env.Err() == nil {
		c.env.Errorf("%w", err)
	}
	c.client = client
	return c
}

// standardTransport is http.DefaultTransport before the program's main function can replace it.
var standardTransport, _ = http.DefaultTransport.(*http.Transport)

// renewing returns a round tripper that replaces its connections after a timeout, and follows the
// TLS variables if given uses them. It returns a program's own round tripper unchanged.
func renewing(
	given http.RoundTripper, firstTLS *tls.Config, secure func() *tls.Config,
) http.RoundTripper {
	if given == nil && http.DefaultTransport == standardTransport {
		return broker.NewRotatingHTTP(standardTransport, func() *tls.Config { return nil })
	}
	if base, ok := given.(*http.Transport); ok && firstTLS != nil &&
		base.TLSClientConfig == firstTLS {
		return broker.NewRotatingHTTP(base, secure)
	}
	return given
}

func connection(env *transport.Env, secure *tls.Config) []sr.ClientOpt {
	addresses := broker.List(env.String(addressVariable))
	if len(addresses) == 0 {
		env.Errorf("set %s to the registry's address", addressVariable)
	}
	for _, address := range addresses {
		switch u, err := url.Parse(address); {
		case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
			env.Errorf("%s is not a list of http or https URLs", addressVariable)
		case u.User != nil || u.RawQuery != "": // errors would quote them
			env.Errorf("%s contains credentials or a query; use %sUSERNAME and %[2]sPASSWORD",
				addressVariable, prefix)
		case secure != nil && u.Scheme != "https":
			env.Errorf("%sTLS needs https in %s", prefix, addressVariable)
		}
	}
	if secure == nil {
		return []sr.ClientOpt{sr.URLs(addresses...)}
	}
	return []sr.ClientOpt{sr.URLs(addresses...), sr.DialTLSConfig(secure)}
}
