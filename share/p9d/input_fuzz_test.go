package p9d

import (
	"bytes"
	"io"
	"testing"

	"dfs/share"
)

// recordedConn has the bytes that a client sends, and takes the replies.
type recordedConn struct {
	io.ReadCloser
	io.Writer
}

// FuzzRequests stands in for the library, which must get whole requests from the gate and none that the gate answers.
func FuzzRequests(f *testing.F) {
	f.Add([]byte{11, 0, 0, 0, typeVersion, 0, 0, 255, 255, 255, 255, 7, 0, 0, 0, typeAuth, 1, 0})
	f.Fuzz(func(t *testing.T, stream []byte) {
		c := &connection{Server: &Server{}}
		gate, _ := share.NewGate(t.Context(), recordedConn{io.NopCloser(bytes.NewReader(stream)), io.Discard}, c)
		head := make([]byte, headerBytes)
		for {
			if _, err := io.ReadFull(gate, head); err != nil {
				return
			}
			if kind := head[4]; c.Length(head) < headerBytes || kind == typeAuth || kind == typeXattrCreate {
				t.Fatalf("the library gets %x", head)
			}
			if _, err := io.CopyN(io.Discard, gate, int64(c.Length(head)-headerBytes)); err != nil {
				return
			}
			if _, err := gate.Write(errorReply(head, 0)); err != nil {
				t.Fatal(err)
			}
		}
	})
}
