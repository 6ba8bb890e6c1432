package poolrpc

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSenderFillsPausesWithHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		data, beat := []byte("slot"), frame{typ: frameHeartbeat}.encode()
		go func() {
			defer near.Close()
			out := newSlotSender(near)
			for _, pause := range []time.Duration{stallMax - time.Second, senderHeartbeatEvery - time.Second} {
				time.Sleep(pause)
				if err := out.send(net.Buffers{data}); err != nil {
					t.Error(err)
				}
			}
			out.close()
			time.Sleep(stallMax) // the connection now belongs to the next Put
		}()
		got, err := io.ReadAll(far)
		if want := slices.Concat(beat, beat, data, data); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	})
}
