//go:build unix && servers

package faults_test

import (
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
)

// failOverSilently makes the primary's machine vanish: its connections stay open, and never answer
// again. It then calls promote, which returns the address of the new primary.
func (w *world) failOverSilently(links []*tcpproxy.Proxy, promote func() (address string)) {
	w.Helper()
	for _, link := range links {
		link.Redirect("")
		link.Silence()
	}
	// The producers run their own transactions, most of them without a deadline, so they would wait
	// for ever. They start again only once the relays and consumers have finished every key.
	for _, p := range w.of("producer") {
		p.kill(w.T)
	}

	address := promote()
	for _, link := range links {
		link.Redirect(address)
	}
	w.awaitIdle()
	for _, p := range w.of("producer") {
		p.start(w.T)
	}
	w.awaitRecovery()
}

// silenceAndPromote replaces a silent primary by its synchronous standby.
func (p *postgres) silenceAndPromote(w *world) string {
	w.Helper()
	standby := p.startStandby(w, true)
	w.advance(200)

	w.failOverSilently(p.links, func() string {
		must(w.T, p.server.Kill())
		p.switchTo(w, standby)
		return p.host(w)
	})
	return "which has all commits"
}

// silenceAndPromote replaces a silent primary by a replica that has every answered commit.
func (m *mysqlServer) silenceAndPromote(w *world) string {
	w.Helper()
	replica := m.startReplica(w)
	w.advance(200)

	w.failOverSilently(m.links, func() string {
		must(w.T, replica.CatchUp(w.Context()))
		m.switchTo(w, replica)
		return m.server.Addr()
	})
	return "which has all commits"
}
