package private

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// reinstall leaves a machine only its name and its address.
const reinstall = "systemctl stop && rm -r /etc/dfs /var/lib/dfs"

func TestJoinReplace(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 17)
	a, b, c := newMachine(t, network, "a"), newMachine(t, network, "b"), newMachine(t, network, "c")
	spare := newMachine(t, network, "spare")
	join := joinLines(t, a.Must(t, "dfs init", `(?s)data +/var/lib/dfs/node\n.*add --data DIR`))
	b.Must(t, join[0], "node b votes")
	c.Must(t, join[1], "node c votes")
	a.Must(t, "echo "+secret+" > f && dfs cp f dfs:/diary", "")
	a.Must(t, "head -c 3M /dev/urandom > f && dfs cp f dfs:/large", "")

	// The token has one use, which no refusal may spend. Its creator is the node that is lost.
	token := c.token(t, "--role node")
	c.Must(t, "cp -a /etc/dfs old && "+reinstall, "")
	a.Await(t, "dfs status", "Next: start node c.* dfs help recover")
	a.Must(t, "dfs status --json", `"next": "start node c.* dfs join --replace`)
	a.fails(t, "dfs node remove c", "dfs join --replace -")
	c.fails(t, "dfs join "+token, "member c has the address .* dfs join --replace")
	c.fails(t, "dfs join --replace --id b "+token, "the id of member b and the address of member c")
	c.fails(t, "dfs join --replace </dev/null", "no token given")
	spare.fails(t, "dfs join --replace "+token, "no member has the id spare")
	spare.fails(t, "dfs join --replace --id a "+token, "member a still runs")
	spare.fails(t, "dfs join --replace --id b "+token, "member b still runs")
	spare.fails(t, join[1]+" --replace --id c", "used up")
	c.Must(t, "mkdir /var/lib/small && mount -t tmpfs -o mode=755,size=1m disk /var/lib/small", "")
	c.fails(t, "dfs join --replace --no-start --allow-tmpfs --data /var/lib/small "+token, "room for 1 MiB.* nothing was changed")
	c.Must(t, "dfs read --config old /diary", secret)

	c.Must(t, "dfs join --replace "+token, "(?s)lost node c is removed.*node c votes")
	c.Must(t, "dfs join --replace "+token+" >out && ! grep removed out && cat out", "node c votes")
	c.Await(t, "dfs read --wait 1s --config old /diary", "revoked")
	a.waitVoters(t, 3)

	// The founder's data directory is new, and root's. That could be a mount point without its disk.
	a.Must(t, "systemctl stop && rm -r /var/lib/dfs/node && mkdir /var/lib/dfs/node", "")
	a.Must(t, "dfs adopt-disk && ! systemctl restart", "")
	a.Await(t, "tail -n 1 /var/log/node.log", "is the data disk mounted.*dfs join --replace")
	a.fails(t, "dfs join --replace --data /var/lib/other", "edit /etc/dfs/dfs.yaml")
	a.Must(t, "dfs join --replace", "(?s)lost node a is removed.*node a votes")
	a.waitVoters(t, 3)

	// The old address under a new id.
	b.Must(t, reinstall, "")
	b.Must(t, "dfs join --replace --id d "+a.token(t, "--role node"), "(?s)lost node b is removed.*node d votes")
	a.waitVoters(t, 3)

	// The old id at a new address, in two steps.
	c.Must(t, "systemctl stop", "")
	spare.Must(t, "dfs join --replace --id c --no-start "+a.token(t, "--role node"), "finish with: dfs join --replace\n")
	spare.Must(t, "dfs join --replace", "(?s)lost node c is removed.*node c votes")
	a.waitVoters(t, 3)
	spare.Must(t, "dfs read /diary && dfs compare", "(?s)"+secret+".*3 replicas are identical")
	a.Must(t, "dfs cert ls | cut -d' ' -f1 | LC_ALL=C sort | xargs", "^NAME a admin@a admin@c admin@d c d\n")

	// The command that a login suggests works on a machine that has never mounted.
	c.Must(t, "rmdir /mnt/dfs && "+reinstall, "")
	c.Must(t, "dfs login "+a.token(t, "--role mount")+" | sed -n 's/^Try: //p' | sh && cat /mnt/dfs/diary", secret)
	c.Must(t, "dfs umount /mnt/dfs", "")
}

func TestAdoptDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := newMachine(t, harness.NewNetwork(t, 18), "a")
	const owner = " && dfs adopt-disk && stat -c %U /var/lib/disk"
	m.Must(t, "dfs init --no-start --data /var/lib/disk && mount -t tmpfs -o mode=755 disk /var/lib/disk", "")
	m.Must(t, "mkdir /var/lib/disk/lost+found /var/lib/disk/photos"+owner, "^root\n")
	m.Must(t, "rmdir /var/lib/disk/photos"+owner, "^dfs\n")
}
