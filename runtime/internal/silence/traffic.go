package silence

import (
	"net"
	"reflect"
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
