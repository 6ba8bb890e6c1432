package node

import (
	"net"
	"testing"
)

func TestPlainConnectionIsNotVerified(t *testing.T) {
	plain, other := net.Pipe()
	defer other.Close()
	if _, _, err := (passThrough{}).ServerHandshake(plain); err == nil {
		t.Error("a plain connection passed as verified")
	}
}
