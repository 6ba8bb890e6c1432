package transport

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

// startResolver is the start of a process whose name server replies after delay, and knows only zone.
func startResolver(dir string, delay time.Duration, zone hosts) *resolver {
	r := newResolver(func(_ context.Context, name string) ([]netip.Addr, error) {
		time.Sleep(delay)
		if zone[name] == nil {
			return nil, &net.DNSError{IsNotFound: true}
		}
		return zone[name], nil
	})
	r.load(dir)
	return r
}

func TestStoredAddressesAreTheLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, old, moved := t.TempDir(), addrs("192.0.2.1"), addrs("192.0.2.2")
		expect.NoError(t, startResolver(dir, 0, hosts{"boxa": old}).store(t.Context(), dir, []string{"BOXA:7470"}))
		check := func(what string, r *resolver, want []netip.Addr, wantWait time.Duration) {
			t.Helper()
			began := time.Now()
			if got, err := r.resolve(t.Context(), "boxa"); !slices.Equal(got, want) || time.Since(began) != wantWait {
				t.Errorf("%s: %v, %v after %v; want %v after %v", what, got, err, time.Since(began), want, wantWait)
			}
		}
		ignorant, silent := startResolver(dir, 0, nil), startResolver(dir, lookupMax, nil)
		slow := startResolver(dir, nextServerAfter, hosts{"boxa": moved})
		check("a name server that does not know the name", ignorant, old, 0)
		check("a silent one", silent, old, storedWait)
		check("the next dial", silent, old, refreshWait)
		check("a slow one", slow, moved, nextServerAfter)
		expect.NoError(t, slow.store(t.Context(), dir, nil))
		expect.NoError(t, silent.store(t.Context(), dir, nil))
		check("after both have stored their names", startResolver(dir, 0, nil), moved, 0)
	})
}

func TestProcessesShareTheGoldenHostsFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, hostsFile)
	store := func(zone hosts) os.FileInfo {
		peers := []string{"boxa:1", "boxb:1", "192.0.2.9:1"}
		expect.NoError(t, startResolver(dir, 0, zone).store(t.Context(), dir, peers))
		info, err := os.Stat(path)
		expect.NoError(t, err)
		return info
	}
	store(hosts{"boxa": addrs("192.0.2.1")})
	before := store(hosts{"boxb": addrs("192.0.2.2", "fd00::2")})
	if !os.SameFile(before, store(hosts{"boxb": addrs("fd00::2", "192.0.2.2")})) {
		t.Error("the same addresses were written again")
	}
	text, err := os.ReadFile(path)
	expect.NoError(t, err)
	golden.Check(t, "hosts-v1.hex", text)
}

func TestABadHostsFileHarmsNothing(t *testing.T) {
	framed := func(version int, ips ...string) string {
		text, err := jsonfile.Encode(hostsMagic, version, map[string][]string{"boxa": append([]string{}, ips...)})
		expect.NoError(t, err)
		return string(text)
	}
	zone, peers := hosts{"boxa": addrs("192.0.2.1")}, []string{"boxa:1"}
	flipped := strings.Replace(framed(1, "192.0.2.1"), "192.", "193.", 1)
	tooNew := framed(2, "192.0.2.1")
	for _, text := range []string{"", "\xff", flipped, tooNew, framed(1), framed(1, ""), framed(1, "x")} {
		dir := t.TempDir()
		expect.WriteFile(t, filepath.Join(dir, hostsFile), text)
		if ips, err := startResolver(dir, 0, nil).resolve(t.Context(), "boxa"); err == nil {
			t.Errorf("%q gives the addresses %v", text, ips)
		}
		expect.NoError(t, startResolver(dir, 0, zone).store(t.Context(), dir, peers))
		if len(readHosts(dir)) != 1 {
			t.Errorf("%q was not replaced", text)
		}
	}
	dir := t.TempDir()
	expect.NoError(t, os.Mkdir(filepath.Join(dir, hostsFile), 0o700))
	r := startResolver(dir, 0, zone)
	if r.store(t.Context(), dir, peers) == nil {
		t.Error("a failed write was not reported")
	}
	_, err := r.resolve(t.Context(), "boxa")
	expect.NoError(t, err)
}
