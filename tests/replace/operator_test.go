package replace

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// operator runs commands against a cluster that holds one file.
type operator struct {
	*harness.Cluster
	t *testing.T
}

const content = "kept through the repair"

// newOperator starts a cluster with TLS.
func newOperator(t *testing.T, nodes int, args ...string) operator {
	return startOperator(t, harness.Options{TLS: true, Nodes: nodes, Args: args})
}

func startOperator(t *testing.T, opt harness.Options) operator {
	o := operator{harness.Start(t, opt), t}
	o.write("/before")
	o.waitHealthy()
	return o
}

// expect runs a command line, which must exit with code and print a match of pattern.
func (o operator) expect(code int, pattern, line string) string {
	o.t.Helper()
	got, out := o.Exit(strings.Fields(line)...)
	if got != code || !regexp.MustCompile(pattern).MatchString(out) {
		o.t.Fatalf("dfs %s: exit code %d, want %d and %s in:\n%s", line, got, code, pattern, out)
	}
	return out
}

// write makes a file through a mount that then ends, so that no lease outlives a node.
func (o operator) write(name string) {
	o.t.Helper()
	m := o.Mount()
	expect.NoError(o.t, os.WriteFile(m.Path(name), []byte(content), 0o644))
	m.Unmount()
}

func (o operator) waitHealthy() {
	o.t.Helper()
	o.expect(0, `(?m)^healthy: `, "status --wait-healthy --wait 2m "+o.Addresses())
}

// verdict is the top level of dfs status --json.
type verdict struct {
	Verdict, Cause, Next string
	Full                 bool
}

// waitCause polls until the cause of the verdict matches pattern.
func (o operator) waitCause(pattern string) (v verdict) {
	o.t.Helper()
	harness.Eventually(o.t, patience, "a verdict because of "+pattern, func() bool {
		out, _ := o.Try("status", "--json") // a cluster that is down has a verdict, too
		v = verdict{}
		if err := json.Unmarshal([]byte(out), &v); err != nil || v.Verdict == "" {
			o.t.Fatalf("no verdict (%v) in:\n%s", err, out)
		}
		return regexp.MustCompile(pattern).MatchString(v.Cause)
	})
	return v
}

// follow runs the command that a verdict suggests.
func (o operator) follow(v verdict, pattern string) {
	o.t.Helper()
	line, isCommand := strings.CutPrefix(v.Next, "dfs ")
	if !isCommand {
		o.t.Fatalf("no command in %+v", v)
	}
	o.expect(0, pattern, line)
}

// refuse runs a repair that must be refused with advice, and must leave the member list as it is.
func (o operator) refuse(code int, advice, line string) {
	o.t.Helper()
	members := func() (list string) {
		for _, n := range o.Status() {
			list += n.Node + "=" + n.Address + " "
		}
		return list
	}
	before := members()
	o.expect(code, "nothing was changed: .*"+advice, line)
	if after := members(); after != before {
		o.t.Fatalf("dfs %s changed the members from %s to %s", line, before, after)
	}
}

// checkRedundant verifies that the data is whole, and that the cluster works without node n.
func (o operator) checkRedundant(n *harness.Node) {
	o.t.Helper()
	o.expect(0, `(?m)^healthy: all 3 nodes are up; 1 more may fail$`, "status --check --wait-healthy --wait 2m "+o.Addresses())
	o.Check()
	n.Process().Stop()
	o.write("/after")
	o.expect(0, "^"+content+"$", "read -c "+o.Addresses()+" /before")
}
