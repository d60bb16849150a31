package sqlconn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"net"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/silence"
)

// Link lets another goroutine observe and interrupt a connection that is in use.
type Link struct {
	conn   *sql.Conn
	driver any
}

// LinkOf returns the Link of conn, which must not be in a call.
func LinkOf(conn *sql.Conn) Link {
	l := Link{conn: conn}
	_ = conn.Raw(func(inner any) error { l.driver = inner; return nil }) // a later call fails too
	return l
}

// NoteCall implements silence.Conn. database/sql locks a connection during each call of the driver,
// and Raw waits for that lock. The lock also covers the program's own sql.Scanner, so a call counts
// only while it waits for the socket.
func (l Link) NoteCall() (isWaiting func() bool) {
	var returned atomic.Bool
	go func() {
		defer returned.Store(true)
		defer func() { _ = recover() }() // Raw can panic if the connection is being closed
		_ = l.conn.Raw(func(any) error { return nil })
	}()
	isTransferring := silence.NoteTransfer(l.Socket())
	return func() bool { return !returned.Load() && isTransferring() }
}

// Socket returns the connection's socket, or nil if it cannot be found.
func (l Link) Socket() net.Conn { return socketIn(reflect.ValueOf(l.driver), maxWrappers) }

// Cut closes the connection's socket. There is no other way to end a call that takes no context,
// such as Commit. Cut does nothing if it cannot find the socket.
func (l Link) Cut() {
	if socket := l.Socket(); socket != nil {
		_ = socket.Close()
	}
}

// cutGrace is the time that a transaction gets to end in an orderly way once its context has ended.
const cutGrace = 2 * time.Second

// CutAfter calls Cut soon after ctx has ended, unless stop has been called. Stop must precede the
// release of the connection.
func (l Link) CutAfter(ctx context.Context) (stop func()) {
	var isOver atomic.Bool
	unwatch := context.AfterFunc(ctx, func() {
		time.AfterFunc(cutGrace, func() {
			if !isOver.Load() {
				l.Cut()
			}
		})
	})
	return func() {
		unwatch()
		isOver.Store(true)
	}
}

// maxWrappers limits the depth of socketIn's search.
const maxWrappers = 16

var socketType, connType = reflect.TypeFor[net.Conn](), reflect.TypeFor[driver.Conn]()

// socketIn returns the socket of a driver's connection, or nil. No driver has an accessor, so it
// follows the fields that hold an inner connection. Those never change after connecting.
func socketIn(v reflect.Value, depth int) net.Conn {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct || depth == 0 {
		return nil
	}

	for n := range v.NumField() {
		field := v.Type().Field(n)
		if field.Type == socketType && v.CanAddr() {
			return *(*net.Conn)(v.Field(n).Addr().UnsafePointer())
		}
		isInner := field.Type.Implements(connType) ||
			strings.HasSuffix(strings.ToLower(field.Name), "conn")
		if !isInner {
			continue
		}
		if socket := socketIn(v.Field(n), depth-1); socket != nil {
			return socket
		}
	}
	return nil
}
