package private

import (
	"fmt"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestChangingMembers follows a cluster until none of the addresses that its desk logged in with is left.
func TestChangingMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 2)
	a, b, c := newMachine(t, network, "a"), newMachine(t, network, "pi"), newMachine(t, network, "pi")
	desk := newMachine(t, network, "desk")

	// A service that fails to start is started by a second dfs init.
	a.fails(t, "touch /run/fail-to-start && dfs init --data /var/lib/elsewhere", "repeat this command")
	a.Must(t, `printf '  checkpoint: 1M\n  keep-log: 1M\n' >> /etc/dfs/dfs.yaml`, "") // so that new nodes copy chunks
	a.Must(t, "rm /run/fail-to-start && dfs init", "dfs token create --role node")
	a.Must(t, "echo "+secret+" > f && dfs cp f dfs:/diary && head -c 8M /dev/urandom > f && dfs cp f dfs:/large", "")
	desk.Must(t, "dfs login "+a.token(t, "--role admin"), "")

	// A node that is started later votes by itself. Two machines with one host name get different ids.
	token := a.token(t, "--role node --uses 2")
	b.Must(t, "echo "+token+" | dfs join --no-start", "systemctl enable --now dfs.service")
	c.fails(t, "dfs join --id pi "+token, "taken")
	c.Must(t, "dfs join --no-start "+token, `node +pi-\w{4}\n`)

	// The token is used up now, but a join that was interrupted after its enrolment can be repeated.
	c.Must(t, "cd /etc/dfs && rm dfs.yaml && mv credentials credentials.new", "")
	c.Must(t, "dfs join "+token, `node pi-\w{4} votes`)
	b.Must(t, "systemctl restart", "")
	desk.waitVoters(t, 3)

	// The founder gets a new disk. It must not found the cluster again.
	a.Must(t, "systemctl stop && rm -r /var/lib/elsewhere/* && systemctl restart", "")
	a.Await(t, "grep vote /var/log/node.log", "does not vote.*dfs node replace")
	a.Must(t, "dfs node replace a a "+a.Address, "node a votes")
	desk.waitVoters(t, 3)

	// A node moves to another port.
	b.Must(t, "sed -i '/listen\\|advertise/s/7470/7480/' /etc/dfs/dfs.yaml && systemctl restart && dfs node move", "node pi is now at .*:7480")
	desk.waitVoters(t, 3)

	// The desk still finds the cluster after the only node in its settings has gone.
	desk.Must(t, "dfs node remove --force a", "node a is removed")
	a.Must(t, "systemctl stop", "")
	desk.Must(t, "! grep "+b.Address+" /etc/dfs/dfs.yaml && dfs read /diary", secret)

	// One survivor goes on alone with its keys, and the removed machine joins it afresh.
	b.Must(t, "systemctl stop", "")
	c.Must(t, "systemctl stop && dfs node recover --yes && systemctl restart", "one member of the new cluster")
	desk.Must(t, "dfs read /diary", secret)
	a.Must(t, "dfs join --force --id again "+c.token(t, "--role node"), "node again votes")
	desk.waitVoters(t, 2)
	desk.Must(t, "dfs fsck && dfs compare", "identical")
}

// TestPlainToTLS follows the procedure in docs/guides/security.md, on a cluster that the release has founded.
func TestPlainToTLS(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 3)
	boxes := []*machine{newMachine(t, network, "a"), newMachine(t, network, "b"), newMachine(t, network, "c")}
	desk, keys := newMachine(t, network, "desk"), t.TempDir()+"/keys"
	list := fmt.Sprintf("a=%s:7470,b=%s:7470,c=%s:7470", boxes[0].Address, boxes[1].Address, boxes[2].Address)
	cluster := boxes[0].Address + "," + boxes[1].Address + "," + boxes[2].Address
	startPlain := func(binary string) {
		for _, m := range boxes {
			m.Must(t, "systemctl stop", "")
		}
		for _, m := range boxes {
			m.Must(t, binary+" server --id "+m.Name+" --listen "+m.Address+":7470 --data /var/lib/old --insecure-listen --allow-ids 0 "+
				"--bootstrap "+list+" >>/var/log/node.log 2>&1 & echo $! > /run/dfs.pid", "")
		}
		desk.Must(t, "dfs status --wait-healthy --config none "+cluster, "healthy")
	}
	startPlain(harness.Release09.Binary(t))
	desk.Must(t, "echo "+secret+" > f && dfs cp "+cluster+" f dfs:/diary", "")
	startPlain("dfs")
	desk.Must(t, "dfs secure "+cluster+" "+keys, "keys of a, b, c")
	desk.fails(t, "dfs secure "+cluster+" "+keys, "is not empty")
	boxes[0].fails(t, "dfs init --from "+keys+"/a --data /var/lib/old", "still running")
	for _, m := range boxes {
		m.Must(t, "systemctl stop", "")
	}
	boxes[0].fails(t, "dfs init --from "+keys+"/b --data /var/lib/old", "is for node b")
	for _, m := range boxes {
		m.Must(t, "dfs init --from "+keys+"/"+m.Name+" --data /var/lib/old", "uses TLS")
	}

	boxes[1].waitVoters(t, 3)
	desk.fails(t, "dfs read --wait 1s "+cluster+" /diary", "TLS")
	desk.Must(t, "dfs login "+boxes[2].token(t, "--role mount")+" && dfs mount "+cluster+" /mnt/dfs && cat /mnt/dfs/diary && dfs umount /mnt/dfs", secret)
	boxes[0].Must(t, "dfs fsck && dfs compare", "3 replicas are identical")

	startPlain("dfs") // the way back
	desk.Must(t, "dfs read --config none "+cluster+" /diary", secret)
}
