//go:build unix && servers

package redis_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const password = "s3cret"

// userWithListedRights returns the setting for a user with the rights that the manual lists.
func userWithListedRights(topics string) string {
	return fmt.Sprintf("user shop on >%s ~%s ~{%[2]s}:* "+
		"+@stream +@scripting +@connection +get +set +del +info +cluster|slots", password, topics)
}

func (w *world) userURL(password string) string {
	return "redis://shop:" + password + "@" + w.server.Address()
}

func fromEnv(t *testing.T) transport.Transport {
	over := outboxredis.TransportFromEnv(outboxredis.TransportConfig{})
	t.Cleanup(func() { check(t, over.Close()) })
	return over
}

func TestServersMissingRightsFailVerify(t *testing.T) {
	inWorld(t, func(w *world) {
		w.use(w.userURL(password), outboxredis.TransportConfig{})
		if findings := w.findings(); findings != "" {
			w.Errorf("with the listed rights, got %s", findings)
		}

		w.do("acl", "setuser", "shop", "-xadd", "-xreadgroup")
		wantText(w.T, w.findings(),
			"problem topic "+topic+": NOPERM the user may not run XADD",
			"problem consumer stock: topic "+topic+": NOPERM the user may not run XREADGROUP")
		w.wantOutage("NOPERM")

		r := w.start(w.subscribe())
		w.wantLogged(r, "may not run XREADGROUP")
		select {
		case <-r.Joined():
			w.Error("a consumer that may not read has joined")
		default:
		}

		w.do("acl", "setuser", "shop", "+xadd", "+xreadgroup")
		w.publish("a")
		w.wantHandled(r, "a")
	}, userWithListedRights(topic))
}

func TestServersExistingTopologyNeedsNoRightToCreate(t *testing.T) {
	inWorld(t, func(w *world) {
		w.use(w.userURL(password), outboxredis.TransportConfig{})
		w.publish("a")
		w.wantHandled(w.start(w.subscribe()), "a")
	}, userWithListedRights(topic)+" -xgroup|create -xgroup|destroy")
}

func TestServersPasswordIsRotatedWithoutARestart(t *testing.T) {
	build := redisenv.Default()
	w := open(t, build, userWithListedRights(topic))
	rotate := certs.SetSecret(t, "REDIS_URL", w.userURL(password))
	w.useTransport(fromEnv(t))
	r := w.start(w.subscribe())
	w.publish("a")
	w.wantHandled(r, "a")

	w.do("acl", "setuser", "shop", "resetpass", ">next-"+password)
	w.do("client", "kill", "user", "shop")
	eventually.True(t, "the publisher reports the credentials", func() bool {
		err := w.publisher.Publish(t.Context(), event("refused"))
		wantNoText(t, err, password)
		return errors.Is(err, transport.ErrCredentials) && errors.Is(err, outbox.ErrUnreachable)
	})

	rotate(w.userURL("next-" + password))
	w.publishEventually("b")
	w.wantHandled(r, "a", "b")
	wantNoText(t, r.logged(), password)
	r.stop()
}

func TestServersTLSWithAClientCertificate(t *testing.T) {
	build := redisenv.Default()
	files := certs.New(t)
	port, err := process.FreePort()
	check(t, err)
	w := open(t, build, fmt.Sprint("tls-port ", port), "tls-ca-cert-file "+files.CA,
		"tls-cert-file "+files.Cert, "tls-key-file "+files.Key)
	t.Setenv("REDIS_URL", fmt.Sprint("rediss://127.0.0.1:", port))

	err = fromEnv(t).Ensure(t.Context(), topology(nil))
	if wantText(t, err, "certificate authority"); errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("an unknown authority is an outage: %v", err)
	}

	files.Setenv(t, "OUTBOXGEN_REDIS_TLS")
	w.useTransport(fromEnv(t))
	w.publish("a")
	w.wantHandled(w.start(w.subscribe()), "a")
}

func TestServersURLThatDoesNotSuitTheServerIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		sentinel := w.watch()
		for url, want := range map[string]string{
			sentinel.URL():                                 "needs master_name",
			sentinel.URL() + "?master_name=other":          "do not know",
			w.server.URL() + "?master_name=events":         "needs master_name",
			w.server.URL() + "?addr=" + w.server.Address(): "only for Sentinels and Clusters",
			w.server.URL() + "/99":                         "out of range",
		} {
			over := newTransport(w.T, url, outboxredis.TransportConfig{})
			err := over.Ensure(w.Context(), topology(nil))
			if wantText(w.T, err, want); errors.Is(err, outbox.ErrUnreachable) {
				w.Errorf("%s: got the outage %v, want a refusal", url, err)
			}
		}
	})
}

func TestServersSentinelsCanHaveTheirOwnLogin(t *testing.T) {
	inWorld(t, func(w *world) {
		sentinel := w.watch("user default off",
			"user watcher on >watcher +sentinel +subscribe allchannels") // as in the manual
		stopped := redisenv.New(w.T, w.build)
		stopped.Kill()
		const url = "redis://watcher:watcher@%s?addr=%s&master_name=events" +
			"&username=shop&password=%s"
		w.use(fmt.Sprintf(url, stopped.Address(), sentinel.Address(), password),
			outboxredis.TransportConfig{})

		w.publish("a")
		w.wantHandled(w.start(w.subscribe()), "a")
		wantText(w.T, w.admin.ClientList(w.Context()).Val(), "user=shop")
	}, userWithListedRights(topic))
}

// The certificate lists 127.0.0.1, which the Sentinel announces, but not the URL's name.
func TestServersPrimarysCertificateMayListOnlyItsAnnouncedAddress(t *testing.T) {
	files := certs.New(t)
	files.Setenv(t, "OUTBOXGEN_REDIS_TLS")
	build := redisenv.Default()
	settings, address := tlsSettings(t, files)
	w := open(t, build, settings...)
	named := certs.NewFor(t, "localhost")
	settings, watcher := tlsSettings(t, named)
	monitor := "sentinel monitor events " + strings.Replace(address, ":", " ", 1) + " 1"
	redisenv.New(t, build, append([]string{monitor}, settings...)...)

	var authorities []byte
	for _, path := range []string{files.CA, named.CA} {
		pem, err := os.ReadFile(path)
		check(t, err)
		authorities = append(authorities, pem...)
	}
	t.Setenv("OUTBOXGEN_REDIS_TLS_CA_FILE", certs.Write(t, authorities))
	watcher = strings.Replace(watcher, "127.0.0.1", "localhost", 1)
	t.Setenv("REDIS_URL", "rediss://"+watcher+"?master_name=events")
	w.useTransport(fromEnv(t))
	w.publish("a")
}

func TestServersClusterWithAPlainPortIsReachedOverTLS(t *testing.T) {
	files := certs.New(t)
	files.Setenv(t, "OUTBOXGEN_REDIS_TLS")
	settings, address := tlsSettings(t, files)
	bus, err := process.FreePort()
	check(t, err)
	admin := connect(t, redisenv.New(t, redisenv.Default(), append(settings,
		"cluster-enabled yes", fmt.Sprint("cluster-port ", bus), "tls-cluster yes",
		"tls-ca-cert-file "+files.CA, "cluster-announce-ip 127.0.0.1")...))
	check(t, admin.ClusterAddSlotsRange(t.Context(), 0, 16383).Err())
	eventually.True(t, "the Cluster has formed", func() bool {
		return strings.Contains(admin.ClusterInfo(t.Context()).Val(), "cluster_state:ok")
	})

	t.Setenv("REDIS_URL", "rediss://"+address)
	w := &world{T: t}
	w.useTransport(fromEnv(t))
	w.publish("a")
}

// tlsSettings returns the settings that give a server a further address, which uses TLS.
func tlsSettings(t *testing.T, files certs.Files) (settings []string, address string) {
	port, err := process.FreePort()
	check(t, err)
	return []string{
		fmt.Sprint("tls-port ", port), "tls-auth-clients no",
		"tls-cert-file " + files.Cert, "tls-key-file " + files.Key,
	}, fmt.Sprint("127.0.0.1:", port)
}
