package links

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/hop"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// startNameServer gives the machines a name server, which knows each as NAME.test. It returns the server's host.
func startNameServer(t *testing.T, network *harness.Network, machines ...*harness.Machine) *harness.Host {
	host := network.Host("dns")
	zone := map[string][4]byte{}
	for _, m := range machines {
		zone[m.Name+".test."] = netip.MustParseAddr(m.Address).As4()
		m.Must(t, "echo nameserver "+host.Address+" >/etc/resolv.conf", "")
	}
	conn := listenForQueries(t, host)
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			if reply, err := replyToQuery(packet[:n], zone); err == nil {
				_, _ = conn.WriteTo(reply, from) // the client retries
			}
		}
	}()
	return host
}

func listenForQueries(t *testing.T, host *harness.Host) (conn net.PacketConn) {
	namespace, err := os.Open(host.Namespace())
	must(t, err)
	defer namespace.Close()
	var thread errgroup.Group
	thread.Go(func() (err error) {
		runtime.LockOSThread() // the thread ends with this goroutine
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = net.ListenPacket("udp", host.Address+":53")
		}
		return err
	})
	must(t, thread.Wait())
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func replyToQuery(query []byte, zone map[string][4]byte) ([]byte, error) {
	var parser dnsmessage.Parser
	header, badHeader := parser.Start(query)
	question, badQuestion := parser.Question()
	if err := cmp.Or(badHeader, badQuestion); err != nil {
		return nil, err
	}
	reply := dnsmessage.Message{ID: header.ID, Response: true, Authoritative: true,
		Questions: []dnsmessage.Question{question}}
	switch ip, known := zone[question.Name.String()]; {
	case question.Name.String() == "a.local.":
		reply.RCode = dnsmessage.RCodeServerFailure // as from systemd-resolved
	case !known:
		reply.RCode = dnsmessage.RCodeNameError
	case question.Type == dnsmessage.TypeA:
		reply.Answers = []dnsmessage.Resource{{Body: &dnsmessage.AResource{A: ip},
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class}}}
	}
	return reply.Pack()
}

func TestUnknownNamesAreNotAdvertised(t *testing.T) {
	tier.Long(t)
	network := harness.NewNetwork(t, 1)
	a := harness.NewMachine(t, network, "a", "")
	startNameServer(t, network, a)
	a.Must(t, "dfs init --advertise a.test", "")
	join := "join --config conf " + a.Must(t, "dfs token create --role node", "")
	for _, command := range []string{
		"init --config conf", join, "join --config conf " + a.Must(t, "dfs token create --role storage", ""),
		"server --config none --bootstrap b=$address", "server --config none --storage --join a.test",
	} {
		for _, name := range []string{"a.local", "typo.test"} {
			script := "address=%s:7471; ! timeout 20 dfs %s --id b --data data --advertise $address"
			a.Must(t, fmt.Sprintf(script, name, command), "cannot advertise .*unknown host "+name+".*/etc/hosts.*mDNS")
			a.Must(t, "find . -type f -size +0", "^$")
		}
	}
	a.Must(t, "echo "+a.Address+" a.local >>/etc/hosts; dfs "+join+" --id b --allow-tmpfs --advertise a.local:7471", "")
}

// The founder stays off, so two locked members must find each other. The file's other copy is on a storage node.
func TestPowerReturnsWithoutTheNameServer(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Encryption)
	network := harness.NewNetwork(t, 1)
	newBox := func(name string) *harness.Machine {
		return harness.NewMachine(t, network, name, harness.NewImage(t, "2G", "encrypt"))
	}
	a, b, c, storage, desk := newBox("a"), newBox("b"), newBox("c"), newBox("s"), newBox("desk")
	dns := startNameServer(t, network, a, b, c, storage, desk)
	token := func(role string) string { return a.Must(t, "dfs token create --role "+role, "") }
	a.Plug(t, harness.NewImage(t, "1G", "encrypt"), "/mnt/first")
	a.Must(t, "dfs init --encrypt --advertise a.test --disk /mnt/first", "")
	b.Must(t, "dfs join --advertise b.test "+token("node"), "votes")
	c.Must(t, "dfs join --listen c.test "+token("node"), "votes")
	storage.Plug(t, harness.NewImage(t, "1G", "encrypt"), "/mnt/disk")
	storage.Must(t, "dfs join --no-start --advertise s.test --disk /mnt/disk "+token("storage"), "")
	storage.Must(t, "systemctl restart", "")
	a.Await(t, "dfs disk ls", "/mnt/disk")
	a.Must(t, "dfs pool enable --copies 2 && yes | head -c 4M | dfs write /film && dfs pool status --wait-idle", "")
	desk.Must(t, "dfs login "+token("mount"), "")
	a.Must(t, "dfs status --wait-healthy", "")

	awaitStored := func(m *harness.Machine) {
		m.Await(t, "cat /etc/dfs/credentials/hosts.json && sync -f /etc", `(?s)b\.test.*c\.test.*s\.test`)
	}
	returning := []*harness.Machine{b, c, storage}
	for _, m := range returning {
		awaitStored(m)
	}
	a.CutPower(t)
	const readFilm = "dfs mount /mnt/dfs && yes | head -c 4M | cmp - /mnt/dfs/film"
	desk.Must(t, readFilm, "")
	awaitStored(desk)
	desk.Must(t, "dfs umount /mnt/dfs", "")
	for _, m := range returning {
		m.CutPower(t)
	}
	must(t, dns.SetLink(hop.Both(hop.Shape{Loss: 1})))
	for _, m := range returning {
		m.PowerOn(t)
	}
	desk.Must(t, readFilm, "")
	b.Must(t, "dfs read /film | wc -c", "4194304")
}

func TestPlainNodeRestartsWithoutItsName(t *testing.T) {
	tier.Long(t)
	a := harness.NewMachine(t, harness.NewNetwork(t, 1), "a", "")
	start := "dfs server --id a --data /var/lib/a --listen a.test --bootstrap a=a.test --insecure-listen " +
		">>/var/log/node.log 2>&1 & echo $! >/run/dfs.pid; dfs ls / -c " + a.Address
	a.Must(t, "echo hosts: files >/etc/nsswitch.conf; echo "+a.Address+" a.test >/etc/hosts; "+start, "")
	a.Await(t, "cat /var/lib/a/hosts.json", a.Address)
	a.Must(t, "systemctl stop; : >/etc/hosts; "+start, "")
}
