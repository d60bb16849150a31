//go:build !386

package silence

import (
	"syscall"
	"unsafe"
)

// tcpInfo is the start of the kernel's struct tcp_info. Package syscall has only its older fields.
type tcpInfo struct {
	_             [120]byte
	bytesAcked    uint64
	bytesReceived uint64
}

// countTraffic adds the bytes that the peer has acknowledged to those that the program has read.
// Bytes that are only sent do not count, because a silent peer makes the kernel send them again.
func countTraffic(fd uintptr) uint64 {
	var info tcpInfo
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := syscall.Syscall6(syscall.SYS_GETSOCKOPT, fd, syscall.IPPROTO_TCP,
		syscall.TCP_INFO, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return 0
	}

	var unread int32 // stays zero after a failure
	_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCINQ,
		uintptr(unsafe.Pointer(&unread)))
	return info.bytesAcked + info.bytesReceived - uint64(unread)
}
