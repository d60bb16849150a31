package outboxredis

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	replicasVariable  = "OUTBOXGEN_REDIS_REPLICAS"
	retentionVariable = "OUTBOXGEN_REDIS_RETENTION"
	acceptVariable    = "OUTBOXGEN_REDIS_ACCEPT_LOSS"
)

// TransportFromEnv returns a transport that is configured by REDIS_URL and the OUTBOXGEN_REDIS_
// variables listed in docs/transports/redis.md. It connects on first use. Variables override
// config. If one is invalid, the transport's methods return an error.
func TransportFromEnv(config TransportConfig) *Transport {
	var env transport.Env
	secure := env.ReloadingTLS("OUTBOXGEN_REDIS_TLS")
	current := transport.Reloading(&env, func(env *transport.Env) *address {
		a, err := parseURL(env.Secret("REDIS_URL"))
		if err != nil {
			env.Errorf("REDIS_URL: %w", err)
		} else if secure() != nil && a.TLSConfig == nil {
			env.Errorf("TLS is configured, but REDIS_URL does not start with rediss://")
		}
		return a
	})

	if n, err := strconv.Atoi(env.String(replicasVariable)); err == nil && n == 0 {
		config.Replicas = 0
	} else if env.String(replicasVariable) != "" && (n < 1 || n > 100) {
		env.Errorf("%s is not a number from 0 to 100", replicasVariable)
	} else {
		config.Replicas = cmp.Or(env.Count(replicasVariable, 100), config.Replicas)
	}
	if text := env.String(retentionVariable); text != "" {
		var err error
		if config.Retention, err = broker.ParseAge(text); err != nil {
			env.Errorf("%s: %w", retentionVariable, err)
		}
	}
	if env.String(acceptVariable) != "" {
		config.AcceptLoss = env.Bool(acceptVariable)
	}
	return newTransport(&server{address: current, tls: secure}, config, env)
}

// address is a parsed URL. Every URL is read like one of Sentinels, because that form has all the
// parts: SentinelAddrs and the Sentinel's login describe the URL's hosts, whatever they are.
type address = redis.FailoverOptions

// parseURL returns an error that quotes nothing, because the URL may hold a password.
func parseURL(text string) (*address, error) {
	a, err := redis.ParseFailoverURL(text)
	u := broker.ParseURL(text)
	if err != nil || u == nil || u.Hostname() == "" || u.Fragment != "" {
		return nil, errors.New("use a URL such as redis://user:password@host:6379/0, with only " +
			"the options of go-redis, and percent-encode special characters")
	}

	// Only Sentinels can have another login than the servers that have the streams.
	if a.Username == "" && a.Password == "" {
		a.Username, a.Password = a.SentinelUsername, a.SentinelPassword
	} else if a.MasterName == "" {
		a.SentinelUsername, a.SentinelPassword = a.Username, a.Password
	}
	return a, nil
}
