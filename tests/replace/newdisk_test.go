package replace

import (
	"fmt"
	"os"
	"testing"
)

// A machine gets a new disk and comes back at the same address, under a new id or its old one. Status reports the
// member as lost, and the command that it suggests repairs the cluster.
func TestNewDiskAtTheSameAddress(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"d", "c"} {
		t.Run("as "+id, func(t *testing.T) {
			o := newOperator(t, 3)
			box, cluster := o.Nodes[2], o.Addresses()
			m := o.Mount() // stays mounted through the repair
			box.Kill()
			if err := os.RemoveAll(box.Data); err != nil {
				t.Fatal(err)
			}
			box.ID = id
			box.StartWith("--join", cluster)

			v := o.waitCause("^one more failure stops the file system; node c is lost")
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
			if err := os.WriteFile(m.Path("meanwhile"), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
			m.Unmount()
			o.checkRedundant(o.Nodes[1])
		})
	}
}
