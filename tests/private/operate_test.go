package private

import (
	"fmt"
	"net/netip"
	"regexp"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// overview starts a bare dfs console, and prints what the page would show once the verdict is known.
const overview = `: >url; dfs console >url & pid=$!
	while kill -0 $pid && ! grep -q Ctrl-C url; do sleep 0.1; done
	url=$(sed -n 's/^open //p' url)
	python3 -c '
import sys, time, urllib.request as r
get = lambda path: r.build_opener(r.ProxyHandler({})).open(sys.argv[1] + path).read().decode()
assert "<html" in get("")
while "verdict" not in get("api/overview"): time.sleep(0.1)
print(get("api/overview"))' "$url"
	rm url; kill $pid; wait $pid`

func TestEverydayOperation(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 7)
	a, b, c := newMachine(t, network, "a"), newMachine(t, network, "b"), newMachine(t, network, "c")
	const disk = "mount -t tmpfs -o mode=755,size=%s disk /var/lib && %s --allow-tmpfs"
	join := joinLines(t, a.Must(t, fmt.Sprintf(disk, "6g", "dfs init"), ""))
	a.Await(t, "dfs status", `of 4\.\d GiB used`)

	t.Run("bare console", func(t *testing.T) {
		a.Must(t, overview, `"admin":true.*"verdict":"healthy"`)
		a.Must(t, "export DFS_CONFIG=monitor; dfs login "+a.token(t, "--role monitor")+"\n"+overview, `"admin":false.*"verdict":"healthy"`)
		a.fails(t, "export DFS_CONFIG=client; dfs login "+a.token(t, "--role client --uid 1 --gid 1")+" && dfs console",
			"role client may not")
	})
	t.Run("thin mount", func(t *testing.T) {
		a.Must(t, "dfs mount --via "+a.Address+" /mnt/dfs && head -c 64k /dev/urandom >/mnt/dfs/f", "")
		defer a.Must(t, "dfs umount /mnt/dfs", "")
		a.Must(t, "touch go; while [ -e go ]; do dd if=/mnt/dfs/f of=/mnt/dfs/g bs=64k status=none; sleep 0.05; done & "+
			"dfs top --interval 3s; rm go; wait", `\na:/mnt/dfs( +[\d.]+ [KM]iB){2} .*\ntotal  `)
		a.Must(t, "dfs upgrade status", `(?s)\nthin +a:/mnt/dfs .*the upgrade is finished\n`)
	})
	t.Run("session file", func(t *testing.T) {
		a.Must(t, "dfs mount /mnt/dfs && ls /var/lib/dfs && dfs umount /mnt/dfs", "mount-mnt-dfs.json")
		a.Must(t, "timeout 20 sh -c 'while [ -e /var/lib/dfs/mount-mnt-dfs.json ]; do sleep 0.1; done'", "")
	})
	t.Run("small box", func(t *testing.T) {
		b.Must(t, fmt.Sprintf(disk, "6g", join[0]+" 2>&1"), "^This machine is enrolled")
		c.Must(t, fmt.Sprintf(disk, "2g", join[1]+" 2>&1"), `^warning: .* capacity from 4\.\d GiB to about 1\.\d GiB`)
		a.Must(t, "dfs status", `\nnode c has the least disk space and limits the capacity`)
	})
	t.Run("new address", func(t *testing.T) {
		a.waitVoters(t, 3)
		ip := netip.MustParseAddr(a.Address).As4()
		ip[2]++ // the network routes by the last byte
		moved := netip.PrefixFrom(netip.AddrFrom4(ip), 16)
		for _, m := range []*machine{b, c} {
			m.Must(t, fmt.Sprintf("ip route add %s dev dfs0", moved.Masked()), "")
		}
		a.Must(t, fmt.Sprintf("ip address flush dev dfs0 && ip address add %s dev dfs0", moved), "")
		b.Must(t, "dfs status --json || true", `"next": .*dfs node move`)
		const command = "sed .* && dfs node move"
		a.Must(t, "dfs doctor || true", command)
		a.Await(t, "grep WARN /var/log/node.log", command)
		a.Must(t, regexp.MustCompile(command).FindString(a.Must(t, "dfs status || true", command)), "node a is now at "+moved.Addr().String())
		b.Must(t, "dfs status --wait-healthy", "all 3 nodes are up")
	})
}
