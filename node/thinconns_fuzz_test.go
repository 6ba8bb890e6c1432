package node

import (
	"bytes"
	"net"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// discardingConn takes what firstMethod sends.
type discardingConn struct{ net.Conn }

func (discardingConn) Write(p []byte) (int, error)     { return len(p), nil }
func (discardingConn) SetReadDeadline(time.Time) error { return nil }

func FuzzFirstMethod(f *testing.F) {
	var headers bytes.Buffer
	succeeded(0, hpack.NewEncoder(&headers).WriteField(hpack.HeaderField{Name: ":path", Value: fileCallPrefix + "Read"}))
	sample := bytes.NewBufferString(http2.ClientPreface)
	framer := http2.NewFramer(sample, nil)
	succeeded(0, framer.WriteSettings())
	succeeded(0, framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: headers.Bytes(), EndHeaders: true}))
	f.Add(sample.Bytes())
	f.Fuzz(func(t *testing.T, input []byte) {
		if method, _ := firstMethod(discardingConn{}, bytes.NewReader(input)); len(method) > firstCallBytesMax {
			t.Errorf("a method of %d bytes", len(method))
		}
	})
}
