package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// copyWait bounds the wait for a new node to copy the data.
const copyWait = 5 * time.Minute

// foundTLS builds the cluster as a user does: dfs init on the first node, and dfs join on the others. The test's
// commands get a login of their own, so they outlive every node. The schedule is turned off, so that a test has only
// the snapshots that it asks for.
func (c *Cluster) foundTLS(args []string) {
	c.t.Helper()
	nodes, first := c.Nodes, c.Nodes[0]
	c.Nodes = nodes[:1:1]
	if c.encrypt {
		first.enrol("init", "--encrypt")
	} else {
		first.enrol("init")
	}
	first.StartWith(args...)
	c.Config = first.Config
	c.WaitLeader()
	c.Config = c.login(c.admin, "admin", "operator")
	c.Run("snapshot", "schedule", "--hourly", "0", "--daily", "0", "--weekly", "0")
	for _, n := range nodes[1:] {
		n.Join()
		c.Nodes = append(c.Nodes, n)
		n.StartWith(args...)
		c.WaitVoter(n)
	}
	if c.encrypt {
		c.awaitWraps()
	}
}

// Join runs dfs join with a new token and these flags on the node's host. It does not start the node.
func (n *Node) Join(flags ...string) {
	n.cluster.t.Helper()
	n.enrol(append([]string{"join", n.cluster.token("node")}, flags...)...)
}

// enrol runs dfs init or dfs join. As in production, the configuration is not on the data disk.
func (n *Node) enrol(command ...string) {
	c := n.cluster
	c.t.Helper()
	if c.encrypt {
		n.ensureEncryptableStore()
	}
	n.Config = filepath.Join(c.Dir, "config-"+n.ID)
	flags := []string{"--no-start", "--id", n.ID, "--listen", n.Address, "--data", n.Data}
	c.configure(n.Host, n.Config, slices.Concat(command, flags, c.tmpfsFlag())...)
}

// tmpfsFlag admits small disks, which are tmpfs. The releases lack the flag.
func (c *Cluster) tmpfsFlag() []string {
	if c.bin == Binary(c.t) {
		return []string{"--allow-tmpfs"}
	}
	return nil
}

// login runs dfs login on a host, and returns the new configuration directory.
func (c *Cluster) login(host *Host, role, name string) string {
	c.t.Helper()
	dir := filepath.Join(c.Dir, "config-"+name)
	c.configure(host, dir, "login", c.token(role), "--name", name)
	return dir
}

func (c *Cluster) token(role string) string {
	c.t.Helper()
	return strings.TrimSpace(c.Run("token", "create", "--role", role))
}

// configure runs a command that writes the configuration directory dir.
func (c *Cluster) configure(host *Host, dir string, args ...string) {
	c.t.Helper()
	if stdout, stderr, err := c.commandOn(host, nil, append(args, "--config", dir)); err != nil {
		c.t.Fatalf("dfs %s for %s: %v\n%s%s", args[0], dir, err, stdout, stderr)
	}
}

// WaitVoter waits until the node answers and votes.
func (c *Cluster) WaitVoter(n *Node) {
	c.t.Helper()
	Eventually(c.t, copyWait, "the vote of node "+n.ID, func() bool {
		if n.proc.Exited() {
			c.t.Fatalf("node %s ended:\n%s", n.ID, Tail(n.Log, 20))
		}
		s := c.StatusOf(n)
		return s.Voter && s.Error == ""
	})
}

var addressSetting = regexp.MustCompile(`(?m)^( *(?:listen|advertise):).*$`)

// SetAddress changes the address of the node's next start. With TLS, it edits dfs.yaml as the manual describes.
func (n *Node) SetAddress(address string) {
	n.cluster.t.Helper()
	n.Address = address
	if n.Config == "" {
		return
	}
	path := filepath.Join(n.Config, "dfs.yaml")
	text, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, addressSetting.ReplaceAll(text, []byte("$1 "+address)), 0o600)
	}
	if err != nil {
		n.cluster.t.Fatal(err)
	}
}
