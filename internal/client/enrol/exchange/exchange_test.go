package exchange

import (
	"bytes"
	"context"
	"crypto"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

// bench is a Server behind in-memory connections, whose Admit counts the requests and refuses the name "bad".
type bench struct {
	ca       *pki.CA
	creds    *pki.Credentials
	server   *Server
	admitted atomic.Int64
	wg       sync.WaitGroup
}

func newBench(t *testing.T) *bench {
	b := &bench{ca: expect.Value(pki.NewCA())}
	b.creds = expect.Value(b.ca.NewCredentials(pki.Identity{Name: "a", Role: pki.RoleNode, Node: "a"}))
	b.server = &Server{Log: slog.New(slog.DiscardHandler)}
	b.server.Admit = func(_ context.Context, r *Request, _ string) (*Reply, error) {
		b.admitted.Add(1)
		if r.Name == "bad" {
			return nil, errors.New(errors.KindPermission, "no")
		}
		return &Reply{Addrs: []string{r.Name}}, nil
	}
	t.Cleanup(b.wg.Wait)
	return b
}

type hostConn struct {
	net.Conn
	host byte
}

func (c hostConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host), Port: 1}
}

func (b *bench) connect(host byte) net.Conn {
	near, far := net.Pipe()
	config := &tls.Config{
		Certificates: []tls.Certificate{*b.creds.TLSCertificate()}, NextProtos: []string{transport.EnrolProtocol}, SessionTicketsDisabled: true,
	}
	b.wg.Go(func() {
		defer far.Close()
		if conn := tls.Server(hostConn{far, host}, config); conn.Handshake() == nil {
			b.server.Serve(context.Background(), conn)
		}
	})
	return near
}

func (b *bench) newcomer(name string) *Newcomer {
	return &Newcomer{
		Token: token.Token{CA: b.ca.Fingerprint()}, Name: name, Keys: []crypto.Signer{expect.Value(pki.NewKey())},
		Now: time.Now,
	}
}

func TestSecretGoesOnlyToANodeOfTheCluster(t *testing.T) {
	for want, spoil := range map[string]func(*bench, *Newcomer){
		"another cluster": func(_ *bench, n *Newcomer) { n.Token.CA = expect.Value(pki.NewCA()).Fingerprint() },
		"not a node": func(b *bench, _ *Newcomer) {
			b.creds = expect.Value(b.ca.NewCredentials(pki.Identity{Name: "desk", Role: pki.RoleMount}))
		},
		"not signed by a trusted CA": func(b *bench, _ *Newcomer) { // it only shows the right CA's certificate
			m := expect.Value(expect.Value(b.ca.Successor()).NewCredentials(b.creds.Identity())).Material()
			m.CAs = append(m.CAs, b.ca.Certificate())
			b.creds = expect.Value(pki.NewCredentials(m))
		},
		"clock is wrong": func(_ *bench, n *Newcomer) { n.Now = func() time.Time { return time.Unix(0, 0) } },
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				n := b.newcomer("desk")
				spoil(b, n)
				_, err := n.Ask(t.Context(), b.connect(1))
				if err == nil || !strings.Contains(err.Error(), want) || b.admitted.Load() != 0 {
					t.Errorf("got %v after %d requests", err, b.admitted.Load())
				}
			})
		})
	}
}

// borrowedKey has one key's public half, and signs with another.
type borrowedKey struct {
	crypto.Signer
	public crypto.PublicKey
}

func (k borrowedKey) Public() crypto.PublicKey { return k.public }

func TestRequestMustProveItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		n := b.newcomer("desk")
		n.Keys = append(n.Keys, borrowedKey{n.Keys[0], expect.Value(pki.NewKey()).Public()})
		if _, err := n.Ask(t.Context(), b.connect(1)); !errors.Is(err, errors.KindPermission) || b.admitted.Load() != 0 {
			t.Errorf("got %v after %d requests", err, b.admitted.Load())
		}
	})
}

func TestSizeAndTimeAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		for sent, want := range map[string]errors.Kind{"\x00\x01\x00\x00": errors.KindTooBig, "\x00\x00": errors.KindUnavailable} {
			start, conn := time.Now(), expect.Value(b.newcomer("").handshake(t.Context(), b.connect(1)))
			expect.Value(io.WriteString(conn, sent))
			reply := expect.Value(read[Reply](conn, replyBytesMax))
			if reply.Refusal.Kind != want || time.Since(start) > requestWait {
				t.Errorf("%q: got %+v after %v", sent, reply.Refusal, time.Since(start))
			}
		}
	})
}

func TestRefusalsSlowOnlyTheirHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		for range 3 * exchangesPerHostMax {
			if _, err := b.newcomer("bad").Ask(t.Context(), b.connect(1)); err == nil {
				t.Fatal("a bad request was admitted")
			}
		}
		if n := b.admitted.Load(); n != exchangesPerHostMax {
			t.Errorf("%d requests of one host were considered at once", n)
		}
		expect.Value(b.newcomer("other").Ask(t.Context(), b.connect(2)))
		time.Sleep(refusalPause)
		synctest.Wait()
		expect.Value(b.newcomer("later").Ask(t.Context(), b.connect(1)))
	})
}

func samples(t testing.TB) (request, reply []byte) {
	var a, b bytes.Buffer
	err := write(&a, &Request{
		Secret: token.Secret{1}, Name: "desk", Now: time.Unix(1_800_000_000, 0).UTC(), Keys: []Key{{[]byte{2}, []byte{3}}}})
	if err == nil {
		err = write(&b, &Reply{Refusal: &Refusal{1, "no"}, Certificates: [][]byte{{1}}, Trust: roster.Trust{CAs: [][]byte{{2}}},
			Addrs: []string{"a:1"}, CA: []byte{3}, Roster: &roster.Roster{}})
	}
	if err != nil {
		t.Fatal(err)
	}
	return a.Bytes(), b.Bytes()
}

func TestGolden(t *testing.T) {
	request, reply := samples(t)
	golden.Check(t, "request-v1.hex", request)
	golden.Check(t, "reply-v1.hex", reply)
}

func FuzzMessages(f *testing.F) {
	request, reply := samples(f)
	public := expect.Value(pki.MarshalPublicKey(expect.Value(pki.NewKey()).Public()))
	f.Add(request, public, []byte{0x30, 6, 2, 1, 1, 2, 1, 1})
	f.Add(reply, []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, raw, key, proof []byte) {
		if r, err := read[Reply](bytes.NewReader(raw), requestBytesMax); err == nil {
			_, _, _ = r.Trust.Parse()
		}
		framed := expect.Value(Encode(&Request{Keys: []Key{{key, proof}}})) // reaches what lies behind the checksum
		requests := []*Request{expect.Value(Decode[Request](framed))}
		if r, err := read[Request](bytes.NewReader(raw), requestBytesMax); err == nil {
			requests = append(requests, r)
		}
		for _, r := range requests {
			if r.checkProofs(bytes.Repeat([]byte{7}, 32)) == nil {
				t.Errorf("%+v passes without the private key", r)
			}
		}
	})
}
