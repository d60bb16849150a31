package outboxkafka

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const oauthPrefix = "OUTBOXGEN_KAFKA_OAUTH_"

// readOAuth returns OAUTHBEARER with either a given token or the client credentials grant.
func readOAuth(env *transport.Env) sasl.Mechanism {
	extensions := readPairs(env, oauthPrefix+"EXTENSIONS")
	token, source := env.Secret(oauthPrefix+"TOKEN"), readTokenSource(env)
	c := &source.config
	switch u := broker.ParseURL(c.TokenURL); {
	case token != "" && c.TokenURL+c.ClientID+c.ClientSecret == "":
		return oauth.Auth{Token: token, Extensions: extensions}.AsMechanism()
	case token != "" || c.TokenURL == "" || c.ClientID == "" || c.ClientSecret == "":
		env.Errorf("OAUTHBEARER needs either %sTOKEN, or %[1]sTOKEN_URL, %[1]sCLIENT_ID and "+
			"%[1]sCLIENT_SECRET", oauthPrefix)
	case u == nil || u.User != nil || u.Scheme != "https" && u.Scheme != "http":
		env.Errorf("%sTOKEN_URL is not an http or https URL without credentials", oauthPrefix)
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := source.get(ctx)
		return oauth.Auth{Token: token, Extensions: extensions}, err
	})
}

func readPairs(env *transport.Env, variable string) map[string]string {
	pairs := map[string]string{}
	for _, entry := range broker.List(env.String(variable)) {
		name, value, _ := strings.Cut(entry, "=")
		if name == "" || value == "" {
			env.Errorf("%s is not a list of NAME=VALUE", variable)
		}
		pairs[name] = value
	}
	return pairs
}

// tokenSource shares one token among a transport's connections. The cache of package oauth2 would
// ignore a login's context, and would not use a valid token while the provider is down.
type tokenSource struct {
	config clientcredentials.Config
	client *http.Client

	turn    chan struct{} // guards the fields below
	token   *oauth2.Token
	renewal time.Time
}

const (
	tokenTimeout = 5 * time.Second
	// A token is renewed after half its life, within these limits. The upper limit replaces a
	// revoked token. The lower one applies if the life is unknown, and after a failed renewal.
	minTokenUse, maxTokenUse = time.Second, 5 * time.Minute
)

func readTokenSource(env *transport.Env) *tokenSource {
	config := clientcredentials.Config{
		TokenURL:     env.String(oauthPrefix + "TOKEN_URL"),
		ClientID:     env.Secret(oauthPrefix + "CLIENT_ID"),
		ClientSecret: env.Secret(oauthPrefix + "CLIENT_SECRET"),
		Scopes:       broker.List(env.String(oauthPrefix + "SCOPES")),
	}
	if audience := env.String(oauthPrefix + "AUDIENCE"); audience != "" {
		config.EndpointParams = url.Values{"audience": {audience}}
	}
	// Every provider must support this style. Detection would repeat a throttled request in
	// another style, and could then report a rejected login.
	config.AuthStyle = oauth2.AuthStyleInHeader
	client := &http.Client{Timeout: tokenTimeout, Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		TLSClientConfig: env.TLS(oauthPrefix + "TLS"),
	}}
	return &tokenSource{config: config, client: client, turn: make(chan struct{}, 1)}
}

func (s *tokenSource) get(ctx context.Context) (string, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if time.Now().Before(s.renewal) {
		return s.token.AccessToken, nil
	}
	use := minTokenUse
	token, err := s.config.Token(context.WithValue(ctx, oauth2.HTTPClient, s.client))
	switch {
	case err == nil:
		s.token = token
		use = min(max(time.Until(token.Expiry)/2, minTokenUse), maxTokenUse)
	case s.token == nil || time.Now().After(s.token.Expiry):
		return "", tokenError(err)
	}
	s.renewal = time.Now().Add(use)
	return s.token.AccessToken, nil
}

var errTokenRefused = errors.New("the OAuth provider refused to issue a token")

// tokenError omits the provider's response, which may repeat the secret.
func tokenError(err error) error {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return fmt.Errorf("request an OAuth token: %w", err)
	}
	switch status := refusal.Response.StatusCode; status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%w (status %d); check %s*", errTokenRefused, status, oauthPrefix)
	default:
		return fmt.Errorf("the OAuth provider answered with status %d", status)
	}
}
