package outboxrabbitmq

import (
	"net/http"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportFromEnv returns a transport that is configured by RABBITMQ_URL, RABBITMQ_MANAGEMENT_URL
// and the OUTBOXGEN_RABBITMQ_ variables. If one is invalid, its methods return an error.
func TransportFromEnv(config TransportConfig) *Transport {
	var env transport.Env
	secure := env.ReloadingTLS("OUTBOXGEN_RABBITMQ_TLS")
	hasTLS := secure() != nil
	current := transport.Reloading(&env,
		func(env *transport.Env) Server { return readURLs(env, hasTLS) })
	if env.String(acceptVariable) != "" {
		config.AcceptLoss = env.Bool(acceptVariable)
	}
	t := NewTransport(current(), config)
	t.server.reload = current
	if hasTLS {
		t.server.Configure = func(c *amqp.Config) { c.TLSClientConfig = secure() }
		t.server.HTTPClient = &http.Client{
			Transport: broker.NewRotatingHTTP(
				&http.Transport{Proxy: http.ProxyFromEnvironment}, secure),
		}
		t.opened.Add(t.server.HTTPClient.CloseIdleConnections)
	}
	t.env = env
	return t
}

func readURLs(env *transport.Env, hasTLS bool) Server {
	server := Server{
		URLs:          strings.Fields(env.Secret("RABBITMQ_URL")),
		ManagementURL: env.Secret("RABBITMQ_MANAGEMENT_URL"),
	}
	if len(server.URLs) == 0 {
		env.Errorf("set RABBITMQ_URL to amqp://user:password@host/vhost")
	} else if err := server.validate(); err != nil {
		env.Errorf("%w", err)
	}
	unencrypted := func(url string) bool { return !strings.HasPrefix(url, "amqps:") }
	if hasTLS && slices.ContainsFunc(server.URLs, unencrypted) {
		env.Errorf("TLS is configured, but RABBITMQ_URL does not start with amqps://")
	}
	if hasTLS && slices.ContainsFunc(server.URLs, hasTLSOptions) {
		env.Errorf("both RABBITMQ_URL and OUTBOXGEN_RABBITMQ_TLS variables have TLS options; " +
			"set them all in one place")
	}
	return server
}

// hasTLSOptions reports whether url has options that the client ignores if it is given a
// tls.Config.
func hasTLSOptions(url string) bool {
	uri, _ := amqp.ParseURI(url) // Server.validate reports the error
	return uri.CACertFile+uri.CertFile+uri.KeyFile+uri.ServerName != ""
}
