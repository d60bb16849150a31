// Package tcpproxy puts a bad network between a client and a server: a proxy on loopback that cuts
// connections, delays what they carry, or drops it without telling anybody.
package tcpproxy

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Proxy forwards connections to one server. Its methods may be called concurrently.
type Proxy struct {
	listener net.Listener

	mu     sync.Mutex
	target string // empty while connections are refused
	links  map[*link]bool
	delay  time.Duration
	rate   int // in bytes a second; zero for no limit
	filter func(client io.Writer) io.Writer
	closed bool
}

// link is a connection through the proxy.
type link struct {
	client, server net.Conn
	silent         bool
}

// New returns a proxy to the server at an address of the form host:port, which is closed when the
// test ends.
func New(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{
		listener: listener, target: target, links: map[*link]bool{},
		filter: func(client io.Writer) io.Writer { return client },
	}
	t.Cleanup(p.close)
	go p.accept()
	return p
}

// Address is where clients connect, of the form host:port.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Lead ends all connections and forwards new ones to another server. With an empty address, new
// connections end at once, as if no server were there.
func (p *Proxy) Lead(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
	p.cut()
}

// Redirect is like Lead, but keeps the open connections, as a change of a DNS name does.
func (p *Proxy) Redirect(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Cut ends all connections, silent ones among them. New ones work.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
}

// Silence drops, without an error, whatever is sent over the connections that exist now, until they
// are cut. New connections work.
func (p *Proxy) Silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.silent = true
	}
}

// Delay has everything arrive later by this time, in both directions, until another delay is set.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// Throttle limits each direction of each connection to about this many bytes a second, until
// another rate is set. Zero removes the limit.
func (p *Proxy) Throttle(rate int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = rate
}

// pace waits for as long as n bytes take at the present rate.
func (p *Proxy) pace(n int) {
	p.mu.Lock()
	rate := p.rate
	p.mu.Unlock()
	if rate > 0 {
		time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
	}
}

// Filter has what the server sends over a new connection written to filter(client), which may leave
// something out.
func (p *Proxy) Filter(filter func(client io.Writer) io.Writer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.filter = filter
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		go p.connect(client)
	}
}

func (p *Proxy) connect(client net.Conn) {
	p.mu.Lock()
	target := p.target
	p.mu.Unlock()
	if target == "" {
		_ = client.Close()
		return
	}
	server, err := net.Dial("tcp", target)
	if err != nil {
		_ = client.Close()
		return
	}
	l := &link{client: client, server: server}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.target != target {
		l.close()
		return
	}
	p.links[l] = true
	go p.forward(l, server, client)
	go p.forward(l, p.filter(client), server)
}

// forward keeps reading while data is delayed. Otherwise the delays would add up, and separate two
// replies that the server sent together.
func (p *Proxy) forward(l *link, to io.Writer, from io.Reader) {
	defer p.end(l)
	written := make(chan struct{}) // closed once all delayed data has been written
	close(written)
	b := make([]byte, 1<<16)
	for {
		n, err := from.Read(b)
		if err != nil {
			<-written
			return
		}
		p.pace(n)
		switch delay, silent := p.weather(l); {
		case silent:
		case delay > 0:
			data, earlier, done := bytes.Clone(b[:n]), written, make(chan struct{})
			written = done
			time.AfterFunc(delay, func() {
				defer close(done)
				<-earlier
				if _, err := to.Write(data); err != nil {
					p.end(l)
				}
			})
		default:
			<-written
			if _, err := to.Write(b[:n]); err != nil {
				return
			}
		}
	}
}

func (p *Proxy) weather(l *link) (delay time.Duration, silent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delay, l.silent
}

// end closes both ends of a link. If it is silent, neither side is told.
func (p *Proxy) end(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.silent {
		l.close()
		delete(p.links, l)
	}
}

func (p *Proxy) cut() {
	for l := range p.links {
		l.close()
		delete(p.links, l)
	}
}

func (l *link) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}

func (p *Proxy) close() {
	_ = p.listener.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.cut()
}
