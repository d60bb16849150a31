package silence

import (
	"net"
	"reflect"
	"sync/atomic"
	"syscall"
)

// Traffic returns a number that changes while bytes move over conn, in either direction. The number
// is always zero if the system cannot tell, or conn is nil.
//
// A program makes its own pool, so the store cannot wrap its sockets. It asks the kernel instead.
func Traffic(conn net.Conn) (bytes uint64) {
	socket := socketOf(conn)
	if socket == nil {
		return 0
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { bytes = countTraffic(fd) }) // it may have been closed
	}
	return bytes
}

// NoteTransfer returns a function that reports whether a read or write that is now running on conn
// has yet to return. It always reports true if it cannot find the system's socket.
func NoteTransfer(conn net.Conn) (isRunning func() bool) {
	var returned atomic.Bool
	if socket := socketOf(conn); socket != nil {
		go func() {
			defer returned.Store(true)
			// A socket has one reader and one writer at a time, so these calls wait for their turn.
			if raw, err := socket.SyscallConn(); err == nil {
				nothing := func(uintptr) (isDone bool) { return true }
				_, _ = raw.Read(nothing), raw.Write(nothing) // it may have been closed
			}
		}()
	}
	return func() bool { return !returned.Load() }
}

// socketOf looks for the system's socket behind TLS and the wrappers of a program's dialer.
func socketOf(conn net.Conn) syscall.Conn {
	const maxWrappers = 16
	for range maxWrappers {
		switch c := conn.(type) {
		case nil:
			return nil
		case syscall.Conn:
			return c
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			conn = embeddedIn(conn)
		}
	}
	return nil
}

// embeddedIn returns the connection that a wrapper embeds, or nil.
func embeddedIn(wrapper net.Conn) net.Conn {
	v := reflect.Indirect(reflect.ValueOf(wrapper))
	if v.Kind() != reflect.Struct {
		return nil
	}
	for n := range v.NumField() {
		if field := v.Type().Field(n); field.IsExported() && field.Type == connType {
			inner, _ := v.Field(n).Interface().(net.Conn)
			return inner
		}
	}
	return nil
}

var connType = reflect.TypeFor[net.Conn]()
