package mux

import (
	"bytes"
	"io"
	"net"
	"testing"
)

func TestARefusedTLSClientLearnsThatTheNodeIsPlain(t *testing.T) {
	client, node := net.Pipe()
	defer client.Close()
	go func() {
		defer node.Close()
		RefuseCalls(node, "the node is another user's")
	}()
	handshakeOfOneByte := []byte{0x16, 3, 1, 0, 1, 0}
	go func() { _, _ = client.Write(handshakeOfOneByte) }()
	if reply, err := io.ReadAll(client); err != nil || !bytes.Equal(reply, encodeAnswer(reasonPlainOnly)) {
		t.Errorf("the reply is %q, %v", reply, err)
	}
}
