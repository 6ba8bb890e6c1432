package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

func addrs(texts ...string) (ips []netip.Addr) {
	for _, text := range texts {
		ips = append(ips, netip.MustParseAddr(text))
	}
	return ips
}

// scriptedLookup answers each lookup with the next reply that the test sends. A nil reply is "no such host".
type scriptedLookup struct {
	replies chan []netip.Addr
	calls   atomic.Int64
}

func (s *scriptedLookup) lookup(ctx context.Context, _ string) ([]netip.Addr, error) {
	s.calls.Add(1)
	select {
	case ips := <-s.replies:
		if ips == nil {
			return nil, &net.DNSError{IsNotFound: true}
		}
		return ips, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestResolver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script := &scriptedLookup{replies: make(chan []netip.Addr, 1)}
		r := newResolver(script.lookup)
		check := func(what, host string, want []netip.Addr, wantErr string, wantWait time.Duration) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			began := time.Now()
			got, err := r.resolve(ctx, host)
			if !slices.Equal(got, want) || time.Since(began) != wantWait || err != nil && !strings.Contains(err.Error(), wantErr) {
				t.Fatalf("%s: %v, %v after %v; want %v, %q after %v", what, got, err, time.Since(began), want, wantErr, wantWait)
			}
			synctest.Wait()
		}
		first, moved := addrs("192.0.2.1"), addrs("192.0.2.2")

		check("an IP address", "fe80::1%eth0", addrs("fe80::1%eth0"), "", 0)
		script.replies <- nil
		check("an unknown name", "boxa", nil, `unknown host boxa`, 0)
		check("a slow lookup", "boxa", nil, "no name server has resolved", 2*time.Second)
		check("a second dial during it", "BOXA", nil, "no name server has resolved", 2*time.Second)
		if calls := script.calls.Load(); calls != 2 {
			t.Fatalf("%d lookups, want 2: the dials did not share one", calls)
		}
		script.replies <- first
		synctest.Wait()
		check("the late reply is used", "boxa", first, "", refreshWait)
		time.Sleep(2 * lookupMax)
		script.replies <- nil
		check("the name has vanished", "boxa", first, "", 0)
		script.replies <- moved
		check("the host has moved", "boxa", moved, "", 0)
	})
}

func TestNamesAreBounded(t *testing.T) {
	r := newResolver(func(context.Context, string) ([]netip.Addr, error) { return addrs("192.0.2.1"), nil })
	for i := range namesMax + 10 {
		if _, err := r.resolve(t.Context(), "box"+strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
	}
	if len(r.good) != namesMax {
		t.Errorf("%d names are kept, want %d", len(r.good), namesMax)
	}
}

func TestRaceReleasesLateSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		discarded := make(chan int, 1)
		got, err := race[int]{attempts: 3, stagger: time.Second, discard: func(i int) { discarded <- i },
			try: func(ctx context.Context, i int) (int, error) {
				if i == 0 {
					<-ctx.Done()
				}
				return i, nil
			}}.run(t.Context())
		if late := <-discarded; got != 1 || err != nil || late != 0 {
			t.Errorf("attempt %d won (%v) and %d was released; want 1 and 0", got, err, late)
		}
	})
}

func TestListenAndDial(t *testing.T) {
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := Listen(l.Addr().String()); !errors.Is(err, errors.KindBusy) {
		t.Errorf("a port in use: %v", err)
	}
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	// Nothing listens at the name's first address.
	r := newResolver(func(context.Context, string) ([]netip.Addr, error) { return addrs("127.0.0.2", "127.0.0.1"), nil })
	conn, err := dial(t.Context(), r, "boxa:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.RemoteAddr().String(); got != l.Addr().String() {
		t.Errorf("connected to %s, want %s", got, l.Addr())
	}
}
