package private

import (
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// paste runs the part of a command's output that the group of pattern matches, in an interactive user's shell.
func (m *machine) paste(t *testing.T, command, pattern, result string) {
	t.Helper()
	printed := m.Must(t, command+" 2>&1 || true", pattern)
	m.Must(t, "bash <<'END'\n"+regexp.MustCompile(pattern).FindStringSubmatch(printed)[1]+"\nEND", result)
}

// The machine is alone on its network, so no packet leaves it.
func TestOnlyNodeGetsANewAddress(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newMachine(t, harness.NewNetwork(t, 1), "a")
	a.Must(t, "dfs init && dfs status --wait-healthy && dfs mkdir /kept", "")
	const lost, steps = "this machine no longer has the address ", `.*run as root: (.*)`
	a.Must(t, "ip address flush dev dfs0", "")
	a.fails(t, "dfs status", lost+a.Address+".*connect it")
	for _, c := range []struct{ address, command, cause string }{
		{"192.0.2.1/24 dev dfs0", "dfs status", lost + a.Address},
		{"192.0.2.17/24 dev dfs0", "dfs mount --wait 1s /mnt/dfs", "^dfs: " + lost + "192.0.2.1"},
		{"198.51.100.1/24 dev dfs0 && ip route add default dev dfs0", "dfs mount --wait 1s /mnt/dfs",
			"does not have the address 192.0.2.17.*unless a router"},
		{"2001:db8::1/64 dev dfs0 nodad", "dfs snapshot ls --wait 1s", lost + "198.51.100.1"},
	} {
		a.Must(t, "ip address flush dev dfs0 && ip address add "+c.address, "")
		a.paste(t, c.command, c.cause+steps, "node a is now at")
		a.Must(t, "dfs status --wait-healthy && dfs mount /mnt/dfs && ls /mnt/dfs && dfs umount /mnt/dfs", "kept")
	}
}

func TestNewAddressWithoutTheService(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newMachine(t, harness.NewNetwork(t, 1), "a")
	const config = ` --config "$HOME/my node"`
	const start = "setsid dfs server" + config + " >>/var/log/node.log 2>&1 </dev/null & echo $! >/run/dfs.pid"
	a.Must(t, "dfs init --data /var/lib/node --listen "+a.Address+config, "")
	a.Must(t, "{ "+start+"; } && dfs status --wait-healthy"+config, "")
	a.Must(t, "ip address flush dev dfs0 && ip address add 192.0.2.1/24 dev dfs0", "")
	a.Must(t, "dfs status"+config+" >advice; systemctl stop", "")
	a.paste(t, "cat advice", "no longer has the address .* run: (sed .*); then restart", "")
	a.Must(t, "{ "+start+"; }", "")
	a.paste(t, "cat advice", "run: (dfs node move .*)", "node a is now at 192.0.2.1")
}

func TestMessagesAreTrue(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	a, b, c := newMachine(t, network, "a"), newMachine(t, network, "b"), newMachine(t, network, "c")
	const makeDisk, withDisk = "mkdir /var/lib/disk && ", " --disk /var/lib/disk"
	join := joinLines(t, a.Must(t, makeDisk+"dfs init"+withDisk, ""))
	t.Run("a join that replays the log", func(t *testing.T) {
		b.Must(t, makeDisk+join[0]+withDisk, `node b has caught up: entry \d+ applied`)
	})
	t.Run("two boxes are healthy", func(t *testing.T) {
		a.Must(t, "dfs status --wait-healthy", "(?s)but a failure stops dfs.*healthy: only two nodes vote")
	})
	t.Run("a role is refused before any wait", func(t *testing.T) {
		c.Must(t, "dfs login --config monitor "+a.token(t, "--role monitor"), "")
		c.fails(t, "dfs pool keep --config monitor /", "^dfs: the certificate .* does not allow dfs pool keep")
		c.paste(t, "dfs status --config monitor", "(export DFS_CONFIG=.*)", "")
	})
	c.Must(t, join[1], "node c votes")
	s := newMachine(t, network, "s")
	s.Must(t, "dfs join "+a.token(t, "--role storage"), "")
	a.Must(t, "dfs pool enable --copies 2", "")
	t.Run("the nodes that are counted are listed", func(t *testing.T) {
		a.Must(t, "dfs status --wait-healthy", `(?s)\ns +\S+ +storage .*all 4 nodes are up`)
	})
	t.Run("names", func(t *testing.T) { testOddName(t, a) })
	t.Run("a storage node has no CA key", func(t *testing.T) {
		a.Must(t, "dfs cert revoke s", "^storage node s is revoked; .*dfs node remove s\n$")
	})
}

func testOddName(t *testing.T, m *machine) {
	const name = "'/x\nforged\u009b\u202e'"
	m.Must(t, "dfs mkdir "+name+" && dfs quota set --files 1 "+name, "")
	m.Await(t, "dfs status", "a quota is full.*forged")
	for _, command := range []string{
		"status", "status --json", "quota ls", "quota ls --json", "du", "du --json", "pool keep " + name,
		"mkdir " + name, "quota rm " + name + "/missing", "dev stop --data " + name,
	} {
		_, out, _ := m.Try(t, "dfs "+command)
		isRaw := strings.Contains(out, "\nforged") || strings.ContainsAny(out, "\u009b\u202e")
		if isRaw || !strings.Contains(out, "forged") {
			t.Errorf("dfs %q does not escape the name", command)
		}
	}
	m.paste(t, "dfs status", "or run (dfs quota set .*)", `forged.* 1 +2 `)
}

func TestOwnMountOutlastsTheAddress(t *testing.T) {
	t.Parallel()
	a := newMachine(t, harness.NewNetwork(t, 1), "a")
	a.Must(t, "dfs init && dfs status --wait-healthy && dfs mount /mnt/dfs", "")
	a.Must(t, "ip address flush dev dfs0 && ip address add 192.0.2.1/24 dev dfs0", "")
	a.Must(t, "echo "+secret+" >/mnt/dfs/diary && timeout 20 sync /mnt/dfs/diary && cat /mnt/dfs/diary", secret)
	a.fails(t, "dfs status", "no longer has the address")
}
