package readconn

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

// commitMark is commitTag on the wire.
const commitMark = "\xff\xff\xff\xff\xff\xff\xff\xff"

// commitByName fails or hangs if the message says so, and otherwise returns the message in capitals.
func commitByName(ctx context.Context, request []byte) ([]byte, error) {
	switch string(request) {
	case "fail":
		return request, errors.Of(errors.KindNotLeader)
	case "hang":
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return bytes.ToUpper(request), nil
}

func TestCommitsAndReadsShareAConnection(t *testing.T) {
	for name, pipe := range map[string]func() (net.Conn, net.Conn){"socket": tcpPipe(t), "stream": net.Pipe} {
		p := newPair(t, pipe)
		p.connect(t)
		for _, message := range []string{"a", "", strings.Repeat("b", messageBytesMax)} {
			if reply, err := p.pool.Commit([]byte(message), patience); err != nil || string(reply) != strings.ToUpper(message) {
				t.Errorf("%s: a message of %d bytes got %d bytes, %v", name, len(message), len(reply), err)
			}
			if reply, err := p.pool.Commit([]byte("fail"), patience); err != errFailed || reply != nil {
				t.Errorf("%s: a failed commit got %q, %v", name, reply, err)
			}
			if err := p.read(t, 1, 0); err != nil {
				t.Errorf("%s: a read after a commit: %v", name, err)
			}
		}
		if n := p.dials.Load(); n != 1 {
			t.Errorf("%s: %d dials", name, n)
		}
	}
}

func TestAHangingCommitEndsOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, net.Pipe)
		p.connect(t)
		begun := time.Now()
		if _, err := p.pool.Commit([]byte("hang"), patience); err == nil || time.Since(begun) != patience {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
		if p.pool.open != 0 || p.pool.instance == 0 {
			t.Errorf("%d connections count as open; the offer is %d", p.pool.open, p.pool.instance)
		}
		time.Sleep(silenceMax)
		if n := p.served(); n != 0 {
			t.Errorf("the node still serves %d connections", n)
		}
	})
}

func TestDamagedCommitsReachNoHandler(t *testing.T) {
	whole := appendMessage([]byte(commitMark), []byte("record"))
	for name, input := range map[string][]byte{
		"too long":        appendMessage([]byte(commitMark), make([]byte, messageBytesMax+1)),
		"the most length": []byte(commitMark + commitMark),
		"cut in the head": whole[:len(commitMark)+1],
		"cut at the end":  whole[:len(whole)-1],
	} {
		var reply bytes.Buffer
		if err := serveCommit(t.Context(), bytes.NewReader(input), &reply, nil); err == nil || reply.Len() > 0 {
			t.Errorf("%s: %v, and %d bytes of reply", name, err, reply.Len())
		}
	}
}

func TestGoldenCommit(t *testing.T) {
	request := appendMessage([]byte(commitMark), []byte("record"))
	wire := bytes.NewBuffer(bytes.Clone(request))
	if err := serveCommit(t.Context(), bytes.NewReader(request), wire, commitByName); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "commit-v1.hex", wire.Bytes())
}
