package command

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// box runs dfs with an /etc/hosts and an /etc/resolv.conf of its own. This package's network has loopback only.
type box struct {
	t   *testing.T
	dir string
}

func newBox(t *testing.T, hosts string, nameServers ...string) *box {
	b := &box{t, t.TempDir()}
	for name, text := range map[string]string{
		"hosts":       "127.0.0.1 localhost\n" + hosts,
		"resolv.conf": "nameserver " + strings.Join(nameServers, "\nnameserver ") + "\n",
	} {
		must(t, os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o644))
	}
	return b
}

// unshareArgs are the arguments of unshare(1) that run "dfs line" on the box.
func (b *box) unshareArgs(line string) []string {
	script := `mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"`
	return append([]string{"--mount", "sh", "-c", script, b.dir, harness.Binary(b.t)}, strings.Fields(line)...)
}

func (b *box) run(line string) result { return run(b.t, "", nil, "unshare", b.unshareArgs(line)...) }

// serve starts node id and returns its process and the path of its log.
func (b *box) serve(id, flags string) (*harness.Process, string) {
	log := filepath.Join(b.t.TempDir(), "log")
	line := fmt.Sprintf("server --insecure-listen --id %s --data %s %s", id, filepath.Join(b.dir, id), flags)
	p := harness.StartProcess(b.t, log, "/usr/bin/env", append([]string{"unshare"}, b.unshareArgs(line)...)...)
	b.t.Cleanup(p.Kill)
	return p, log
}

// nameServer is a DNS server that resolves every name beginning with "box" to 127.0.0.1.
type nameServer struct {
	ip     string
	silent atomic.Bool
}

func startNameServer(t *testing.T, ip string, silent bool) *nameServer {
	conn, err := net.ListenPacket("udp", ip+":53")
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	s := &nameServer{ip: ip}
	s.silent.Store(silent)
	go func() {
		query := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			if !s.silent.Load() {
				_, _ = conn.WriteTo(dnsReply(query[:n]), from) // the client retries
			}
		}
	}()
	return s
}

// dnsReply answers a well-formed query with one question (RFC 1035, section 4.1).
func dnsReply(query []byte) []byte {
	const headerBytes, typeA, noSuchName = 12, 1, 3
	name, _, _ := strings.Cut(string(query[headerBytes:]), "\x00")
	end := headerBytes + len(name) + 1 + 4
	reply := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerBytes:end]...)
	if !strings.HasPrefix(name[1:], "box") {
		reply[3] |= noSuchName
	} else if binary.BigEndian.Uint16(query[end-4:]) == typeA {
		reply[7] = 1
		reply = append(reply, 0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1)
	}
	return reply
}

// TestSilentNameServer founds and uses a cluster by host names while the first name server is silent. Then the
// second one falls silent too, and the running node still finds its restarted peer.
func TestSilentNameServer(t *testing.T) {
	tier.Long(t)
	first, second := startNameServer(t, "127.0.53.1", true), startNameServer(t, "127.0.53.2", false)
	b := newBox(t, "", first.ip, second.ip)
	_, portA, _ := strings.Cut(harness.FreeAddress(t), ":")
	_, portB, _ := strings.Cut(harness.FreeAddress(t), ":")
	flags := func(host, port string) string {
		return fmt.Sprintf("--allow-ids all --listen 127.0.0.1:%s --advertise %s:%s --bootstrap a=boxa.test:%s,b=boxb.test:%s",
			port, host, port, portA, portB)
	}
	write := func(addr string) {
		t.Helper()
		if r := b.run("mkdir -p -c " + addr + " /" + addr); r.code != 0 {
			t.Fatalf("mkdir through %s: %s", addr, r.errors)
		}
	}
	b.serve("a", flags("BOXA.test", portA))
	nodeB, _ := b.serve("b", flags("boxb.test", portB))
	harness.Eventually(t, 30*time.Second, "a leader", func() bool { return b.run("status boxa.test:"+portA).code == 0 })
	write("boxa.test:" + portA)

	second.silent.Store(true)
	nodeB.Kill()
	withHosts := newBox(t, "127.0.0.1 boxa.test boxb.test\n", first.ip)
	must(t, os.Rename(filepath.Join(b.dir, "b"), filepath.Join(withHosts.dir, "b")))
	withHosts.serve("b", flags("boxb.test", portB))
	write("127.0.0.1:" + portA)
}

func TestUnreachableAddresses(t *testing.T) {
	b := newBox(t, "127.0.1.1 boxa\n192.0.2.2 boxb\n", startNameServer(t, "127.0.53.1", false).ip)
	for flags, says := range map[string]string{
		"--listen boxa --bootstrap a=boxa,b=boxb":            `"boxa" resolves to 127.0.1.1 here: correct its line in /etc/hosts, or give --listen 0.0.0.0:7470 --advertise boxa:7470`,
		"--listen boxa:7470 --join boxb":                     `"boxa" resolves to 127.0.1.1`,
		"--listen 0.0.0.0 --bootstrap a=boxa,b=boxb":         "give --advertise boxa:7470",
		"--listen [::]:7000 --join boxb":                     "give --advertise THIS_MACHINE:7000",
		"--listen :7000 --join localhost":                    "give --advertise THIS_MACHINE:7000",
		"--listen nowhere.test --bootstrap a=nowhere.test":   `unknown host nowhere.test: check the spelling`,
		"--listen boxb --bootstrap a=boxb":                   "192.0.2.2 is not an address of this machine",
		"--heartbeat-timeout 800 --bootstrap a=127.0.0.1":    "13m20s is outside 100ms to 10s",
		"--erase-after 2d --bootstrap a=127.0.0.1":           "48h0m0s is outside 0 to 24h",
		"--heartbeat-timeout 10ms --bootstrap a=127.0.0.1":   "10ms is outside 100ms to 10s",
		"--checkpoint 0.5M --bootstrap a=127.0.0.1":          "must be 1M at least",
		"--allow-ids 2000-1000 --bootstrap a=127.0.0.1:7470": `--allow-ids "2000-1000"`,
	} {
		data := filepath.Join(t.TempDir(), "data")
		r := b.run("server --insecure-listen --id a --data " + data + " " + flags)
		if r.code == 0 || !strings.Contains(r.errors, says) {
			t.Errorf("%s: exit %d, %q; want %q", flags, r.code, r.errors, says)
		}
		if files, _ := os.ReadDir(data); len(files) > 0 {
			t.Errorf("%s: the refused start left %v", flags, files)
		}
	}
}

// TestClusterOnOneMachine: addresses that only work locally get a warning, as does a peer's unknown name.
// The flags are in the forms that people type.
func TestClusterOnOneMachine(t *testing.T) {
	b := newBox(t, "127.0.1.1 boxa\n", startNameServer(t, "127.0.53.1", false).ip)
	const typed = " --capacity 1.5G --keep-log 0.25G --allow-ids 0,1000-2000 --heartbeat-timeout 0.2"
	for id, host := range map[string]string{"a": "boxa", "b": "0.0.0.0"} {
		_, port, _ := strings.Cut(harness.FreeAddress(t), ":")
		_, log := b.serve(id, fmt.Sprintf("--listen %s:%s --bootstrap %s=dfs://%s:%s,", host, port, id, strings.ToUpper(host), port)+typed)
		awaitMatch(t, log, "other machines cannot reach this node")
		awaitMatch(t, log, "this node leads")
	}
	_, log := b.serve("c", "--listen "+harness.FreeAddress(t)+" --join nowhere.test")
	awaitMatch(t, log, `unknown host nowhere\.test`)
}
