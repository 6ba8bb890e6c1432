package device

import (
	"bytes"
	"testing"

	"dfs/internal/base/errors"
)

func FuzzHeader(f *testing.F) {
	h := &header{nodeID: "n1", clusterID: "c"}
	f.Add(h.encode())
	f.Add([]byte(headerMagic))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := decodeHeader(b)
		if err != nil {
			if k := errors.KindOf(err); k != errors.KindForeign && k != errors.KindCorrupt && k != errors.KindTooNew {
				t.Fatal(err)
			}
			return
		}
		if !bytes.Equal(h.encode()[12:], b[12:]) { // but for the version
			t.Fatal("a header that is not what was read")
		}
	})
}
