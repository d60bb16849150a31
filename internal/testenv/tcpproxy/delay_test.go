package tcpproxy

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestDelaysKeepTheOrderAndDoNotAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Proxy{delay: time.Second}
		near, far := net.Pipe()
		sent := iotest.OneByteReader(strings.NewReader("abcdef"))
		go p.forward(&link{client: near, server: near}, near, sent)
		if err := far.SetReadDeadline(time.Now().Add(p.delay * 3 / 2)); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(far); string(got) != "abcdef" || err != nil {
			t.Errorf("got %q, %v, want abcdef after one delay", got, err)
		}
	})
}
