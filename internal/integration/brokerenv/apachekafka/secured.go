package apachekafka

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/outboxgen/outboxgen/internal/testenv/certs"
)

// Secured is a broker like a hosted one. Its users connect with TLS and SCRAM-SHA-512, and have
// only the rights granted to them. The embedded Cluster connects as an administrator.
type Secured struct {
	*Cluster
	address string
	files   certs.Files
}

// Password is the password of every user.
const Password = "scram-test-secret"

// NewSecured starts a broker, which is closed when the test ends.
func NewSecured(t testing.TB) *Secured {
	t.Helper()
	addresses, err := freeAddresses(1)
	require(t, err)
	s := &Secured{address: addresses[0], files: certs.New(t)}
	s.Cluster, err = Start(t.Context(), Config{Processes: 1, adjust: s.secure})
	require(t, err)
	t.Cleanup(func() { require(t, s.Close()) })
	return s
}

func (s *Secured) secure(p map[string]string) {
	p["listeners"] += ",SASL_SSL://" + s.address
	p["advertised.listeners"] += ",SASL_SSL://" + s.address
	p["listener.security.protocol.map"] =
		"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL"
	p["ssl.keystore.type"], p["ssl.keystore.location"] = "PEM", s.files.Bundle
	p["sasl.enabled.mechanisms"] = "SCRAM-SHA-512"
	p["listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config"] =
		"org.apache.kafka.common.security.scram.ScramLoginModule required;"
	p["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	p["super.users"] = "User:ANONYMOUS"
	p["broker.session.timeout.ms"] = "120000" // a busy broker must not be fenced
}

// AddUser creates a user without rights. It returns the variables, as NAME=value, with which
// outboxkafka.TransportFromEnv connects as that user.
func (s *Secured) AddUser(t testing.TB, user string) []string {
	t.Helper()
	altered, err := s.Admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: Password},
	})
	require(t, errors.Join(err, altered.Error()))
	client, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.DisableClientMetrics(),
		kgo.DialTLSConfig(&tls.Config{RootCAs: s.files.Server.ClientCAs}),
		kgo.SASL(scram.Auth{User: user, Pass: Password}.AsSha512Mechanism()))
	require(t, err)
	defer client.Close()
	require(t, s.await(t.Context(), client.Ping))
	return []string{
		"KAFKA_BROKERS=" + s.address, "OUTBOXGEN_KAFKA_TLS_CA_FILE=" + s.files.CA,
		"OUTBOXGEN_KAFKA_SASL_MECHANISM=SCRAM-SHA-512", "OUTBOXGEN_KAFKA_USERNAME=" + user,
		"OUTBOXGEN_KAFKA_PASSWORD_FILE=" + certs.Write(t, []byte(Password+"\n")),
	}
}

// AllowTopics grants operations on the topics that start with prefix.
func (s *Secured) AllowTopics(t testing.TB, user, prefix string, operations ...kadm.ACLOperation) {
	t.Helper()
	s.allow(t, user, kadm.NewACLs().Topics(prefix).Operations(operations...))
}

// AllowGroups lets a user join the groups that start with prefix.
func (s *Secured) AllowGroups(t testing.TB, user, prefix string) {
	t.Helper()
	s.allow(t, user, kadm.NewACLs().Groups(prefix).Operations(kadm.OpRead))
}

func (s *Secured) allow(t testing.TB, user string, acls *kadm.ACLBuilder) {
	t.Helper()
	acls.Allow("User:" + user).AllowHosts("*").ResourcePatternType(kadm.ACLPatternPrefixed)
	_, err := s.Admin.CreateACLs(t.Context(), acls)
	require(t, err)
	require(t, s.await(t.Context(), func(ctx context.Context) error {
		found, err := s.Admin.DescribeACLs(ctx, acls)
		for _, f := range found {
			if len(f.Described) == 0 {
				err = errors.New("the broker has not applied the ACLs")
			}
		}
		return err
	}))
}
