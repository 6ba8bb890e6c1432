package fuse

import (
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/fuse/activity"
)

// BenchmarkRecord is all that the request loop adds to a request while nobody reads the access log.
func BenchmarkRecord(b *testing.B) {
	m := activity.NewMonitor()
	request := bytesOf(&gofuse.ReadIn{Opcode: opcodeRead, NodeId: 2})
	reply := make([]byte, outHeaderSize+4096)
	for b.Loop() {
		start := m.Uptime()
		record(m, request, reply, m.Uptime()-start)
	}
}
