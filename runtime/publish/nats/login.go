package outboxnats

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// connectionFrom returns the arguments of nats.Connect. The program's own options override the
// variables.
func connectionFrom(env *transport.Env, own []nats.Option) (urls string, options []nats.Option) {
	current := transport.Reloading(env, readLogin)
	secure := env.ReloadingTLS("OUTBOXGEN_NATS_TLS")
	first, firstTLS := current(), secure()
	options = []nats.Option{
		nats.MaxReconnects(-1), nats.ReconnectBufSize(-1), nats.ErrorHandler(logError),
		nats.PingInterval(pingInterval), nats.FlusherTimeout(writeTimeout),
		nats.UserInfo(first.user, first.password), nats.Token(first.token),
	}
	if firstTLS != nil {
		options = append(options, nats.Secure(firstTLS))
	}
	if first.credentials != "" {
		options = append(options, followCredentials(current))
	}
	if first.mayRotate {
		// The server may change before the file does. Without a file, only a restart can help.
		options = append(options, nats.IgnoreAuthErrorAbort())
	}
	options = append(options, own...)
	return first.urls, append(options,
		followLogin(first, current), followTLS(firstTLS, secure), closeAfterBlockedWrite)
}

// login holds the settings that can contain secrets, apart from TLS.
type login struct {
	urls                  string
	urlUser               *url.Userinfo // removed from urls, if all of them had the same one
	user, password, token string
	credentials           string // the contents of a .creds file
	mayRotate             bool   // each new connection reads all of its secrets from files
}

func readLogin(env *transport.Env) (l login) {
	l.urls, l.urlUser = readURLs(env)
	l.user = env.Secret("OUTBOXGEN_NATS_USERNAME")
	var inFile, fixed bool
	secret := func(name string) string {
		inFile = inFile || env.String(name+"_FILE") != ""
		fixed = fixed || env.String(name) != ""
		return env.Secret(name)
	}
	if l.urlUser != nil {
		secret("NATS_URL")
	}
	l.password = secret("OUTBOXGEN_NATS_PASSWORD")
	l.token, l.credentials = secret("OUTBOXGEN_NATS_TOKEN"), secret("OUTBOXGEN_NATS_CREDENTIALS")
	l.mayRotate = inFile && !fixed && !strings.Contains(l.urls, "@")
	if l.credentials != "" && !strings.Contains(l.credentials, "NKEY SEED") {
		env.Errorf("OUTBOXGEN_NATS_CREDENTIALS is not the contents of a .creds file; give a " +
			"path in OUTBOXGEN_NATS_CREDENTIALS_FILE")
	}
	return l
}

// readURLs validates the URLs, because the client's errors would quote their passwords. The client
// cannot change the user in a URL, so a user that all URLs share is returned separately.
func readURLs(env *transport.Env) (urls string, shared *url.Userinfo) {
	given := broker.List(env.Secret("NATS_URL"))
	var anonymous []string
	for i, text := range given {
		scheme, rest, found := strings.Cut(text, "://")
		if found {
			scheme += "://"
		} else {
			scheme, rest = "", text
		}
		u := broker.ParseURL(cmp.Or(scheme, "nats://") + rest)
		switch {
		case u == nil:
			env.Errorf("NATS_URL is invalid; use nats://host:4222, and percent-encode special " +
				"characters in a password")
			return "", nil
		case i == 0:
			shared = u.User
		case u.User.String() != shared.String():
			shared = nil
		}
		anonymous = append(anonymous, scheme+rest[strings.LastIndex(rest, "@")+1:])
	}
	if shared == nil {
		return strings.Join(given, ","), nil
	}
	return strings.Join(anonymous, ","), shared
}

// effective applies the client's rules: the user in a URL takes precedence, and is a token if it
// has no password.
func (l login) effective() login {
	if password, ok := l.urlUser.Password(); ok {
		return login{user: l.urlUser.Username(), password: password}
	} else if l.urlUser != nil {
		return login{token: l.urlUser.Username()}
	}
	return l
}

// followLogin makes each connection use the current password or token, unless an earlier option has
// replaced the first one.
func followLogin(first login, current func() login) nats.Option {
	return func(o *nats.Options) error {
		if strings.Contains(first.urls, "@") { // each server has its own user
			return nil
		}
		inURL := first.urlUser != nil
		if inURL {
			o.Nkey = "" // the client ignores it beside a user in the URL
		}
		if inURL || o.UserInfo == nil && o.User == first.user && o.Password == first.password {
			o.User, o.Password = "", ""
			o.UserInfo = func() (user, password string) {
				l := current().effective()
				return l.user, l.password
			}
		}
		if o.TokenHandler == nil && (inURL || o.Token == first.token) {
			o.Token = ""
			o.TokenHandler = func() string { return current().effective().token }
		}
		return nil
	}
}

// followCredentials makes each connection use the current .creds file.
func followCredentials(current func() login) nats.Option {
	var parsed nats.Options // the client asks for the JWT and then the signature, under its lock
	return nats.UserJWT(func() (string, error) {
		parse := nats.UserCredentialBytes([]byte(current().credentials + "\n"))
		if err := parse(&parsed); err != nil {
			return "", err
		}
		return parsed.UserJWT()
	}, func(nonce []byte) ([]byte, error) { return parsed.SignatureCB(nonce) })
}

// followTLS is like followLogin for certificates.
func followTLS(first *tls.Config, current func() *tls.Config) nats.Option {
	return func(o *nats.Options) error {
		if first == nil || o.TLSConfig != first {
			return nil
		}
		if o.RootCAsCB == nil && first.RootCAs != nil {
			o.RootCAsCB = func() (*x509.CertPool, error) { return current().RootCAs, nil }
		}
		if o.TLSCertCB == nil && len(first.Certificates) > 0 {
			o.TLSCertCB = func() (tls.Certificate, error) { return current().Certificates[0], nil }
		}
		return nil
	}
}
