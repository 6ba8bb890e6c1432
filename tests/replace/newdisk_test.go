package replace

import (
	"fmt"
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// A machine gets a new disk and comes back at the same address, under a new id or its old one. Status reports the
// member as lost, and the command that it suggests repairs the cluster.
func TestNewDiskAtTheSameAddress(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	for _, form := range []struct {
		name, id string
		tls      bool
	}{{"TLS", "c", true}, {"plain as d", "d", false}, {"plain as c", "c", false}} {
		t.Run(form.name, func(t *testing.T) {
			o, id := startOperator(t, harness.Options{TLS: form.tls}), form.id
			box, cluster := o.Nodes[2], o.Addresses()
			m := o.Mount() // stays mounted through the repair
			loseDisk(t, box)
			box.ID = id
			if form.tls {
				box.Start() // with the configuration that it has kept
			} else {
				box.StartWith("--join", cluster)
			}

			v := o.waitCause("^node c is lost.*; one more failure stops the file system")
			if want := fmt.Sprintf("dfs node replace -c %s c %s %s", cluster, id, box.Address); v.Verdict != "degraded" || v.Next != want {
				t.Errorf("got %+v, want degraded and %s", v, want)
			}
			o.expect(0, `(?s)\nc +\S+ +lost .*\n`+id+` +\S+ +not a member .*\ndegraded: .*Next: dfs node replace`, "status "+cluster)
			o.expect(0, `\nc +\S+ +yes +lost `, "node ls "+cluster)
			o.expect(3, "node c at .* another data directory", "compare "+cluster)

			o.refuse(1, v.Next, fmt.Sprintf("node add %s %s %s", cluster, id, box.Address))
			o.refuse(1, v.Next, fmt.Sprintf("node replace %s b %s %s", cluster, id, box.Address))
			o.refuse(1, "correct the command", fmt.Sprintf("node replace %s c e %s", cluster, box.Address))
			o.refuse(1, "name a new node", fmt.Sprintf("node replace %s c b %s", cluster, o.Nodes[1].Address))

			o.follow(v, "(?s)the lost node c is removed\n.*node "+id+" votes\n")
			expect.NoError(t, os.WriteFile(m.Path("meanwhile"), []byte(content), 0o644))
			m.Unmount()
			o.checkRedundant(o.Nodes[1])
		})
	}
}

// The founder loses its data and its configuration, and comes back under its old name and address.
func TestReinstalledBox(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 3)
	box := o.Nodes[0]
	m := o.Mount() // stays mounted through the repair
	loseDisk(t, box)
	expect.NoError(t, os.RemoveAll(box.Config))
	box.Join("--replace")
	box.Start()
	o.waitCause("node a is lost")
	o.expect(0, "votes", "join --replace --config "+box.Config)
	expect.NoError(t, os.WriteFile(m.Path("meanwhile"), []byte(content), 0o644))
	m.Unmount()
	o.checkRedundant(o.Nodes[1])
}
