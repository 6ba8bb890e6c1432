package filepb

import (
	"syscall"
	"testing"
)

// A released node reads the wire's flags as its own.
func TestOpenFlagsSuitReleasedNodes(t *testing.T) {
	for _, flag := range []uint32{syscall.O_WRONLY, syscall.O_RDWR, fmodeExec, syscall.O_CREAT, syscall.O_EXCL,
		syscall.O_TRUNC, syscall.O_APPEND, syscall.O_DSYNC, syscall.O_SYNC, syscall.O_NOATIME} {
		if to, from := OpenFlagsToWire(flag), OpenFlagsFromWire(flag); to != flag || from != flag {
			t.Errorf("%#x is sent as %#x and received as %#x", flag, to, from)
		}
	}
	if wire := OpenFlagsToWire(^uint32(0)); wire&0x3c000 != 0 {
		t.Errorf("%#x has bits whose meaning depends on the architecture", wire)
	}
	if got := OpenFlagsFromWire(OpenFlagsToWire(syscall.O_DIRECTORY)); got != syscall.O_DIRECTORY {
		t.Errorf("O_DIRECTORY arrives as %#x", got)
	}
}
