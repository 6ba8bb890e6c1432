package pagemem

import (
	"runtime"
	"testing"
)

func TestMappingsAreLimited(t *testing.T) {
	ms := NewMappings(2)
	kept, abandoned := ms.Get(), ms.Get()
	kept.Bytes[0], abandoned.Bytes[0] = 1, 2
	if runtime.GC(); ms.Get() != nil {
		t.Fatal("a third mapping was handed out")
	}
	runtime.KeepAlive(abandoned)
	var next *Mapping
	for ; next == nil; next = ms.Get() {
		runtime.GC()
	}
	if kept.Bytes[0] != 1 || next.Bytes[0] != 0 || len(next.Bytes) != HugePage {
		t.Errorf("the kept mapping begins with %d, and the new one with %d", kept.Bytes[0], next.Bytes[0])
	}
	runtime.KeepAlive(kept)
	runtime.KeepAlive(next)
}
