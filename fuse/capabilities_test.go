package fuse

import (
	"log/slog"
	"testing"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// TestAsksForSyncFS offers every capability, as a kernel with protocol 7.47 may.
func TestAsksForSyncFS(t *testing.T) {
	const opcodeInit, hasIOUringBufPool, hasSyncFS = 26, 1 << 43, 1 << 44 // from <linux/fuse.h>
	in := gofuse.InitIn{Major: 7, Minor: 47, Flags: ^uint32(0), Flags2: ^uint32(0)}
	in.Opcode, in.Length = opcodeInit, uint32(unsafe.Sizeof(in))
	server := newProtocolServer(&conn{log: slog.New(slog.DiscardHandler)})
	reply := make([]byte, headerRoom)
	if _, status := server.HandleRequest([][]byte{bytesOf(&in)}, [][]byte{reply}); !status.Ok() {
		t.Fatal(status)
	}
	out := (*gofuse.InitOut)(unsafe.Pointer(&reply[unsafe.Sizeof(gofuse.OutHeader{})]))
	if got := out.Flags64() & (hasIOUringBufPool | hasSyncFS); got != hasSyncFS {
		t.Errorf("the reply has the capabilities %#x, want %#x", got, uint64(hasSyncFS))
	}
}
