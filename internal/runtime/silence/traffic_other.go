//go:build !linux || 386

package silence

func countTraffic(uintptr) uint64 { return 0 }
