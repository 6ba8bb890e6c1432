package main

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"dfs/internal/client/config"
)

// printedBy returns all that a command prints, as main does.
func printedBy(t *testing.T, args ...string) string {
	var out bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(args)
	if c, err := root.ExecuteContextC(t.Context()); err != nil {
		out.WriteString(errorText(c, err))
	}
	return out.String()
}

func TestAdviceOnAPlainClusterCanBePasted(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	t.Setenv(clusterVariable, "")
	_, address := startLeader(t)
	for _, c := range []struct{ command, advice, reply string }{
		{"doctor", `Next: dfs (snapshot schedule .*)`, "24"},
		{"pool status", `then run dfs (pool enable .*)`, "a cluster of one node"},
		{"pool narrow", `run dfs (pool enable.*)`, "a cluster of one node"}, // the leader's error
		{"snapshot rm absent", `dfs (snapshot ls.*) lists them`, "NAME"},    // the command's own error
	} {
		out := printedBy(t, append(strings.Fields(c.command), "-c", address)...)
		advice := regexp.MustCompile(c.advice).FindStringSubmatch(out)
		if advice == nil {
			t.Errorf("dfs %s does not print %s:\n%s", c.command, c.advice, out)
			continue
		}
		if reply := printedBy(t, strings.Fields(advice[1])...); !regexp.MustCompile(c.reply).MatchString(reply) {
			t.Errorf("dfs %s advises dfs %s, which prints: %s", c.command, advice[1], reply)
		}
	}

	const name = "run dfs fsck"
	if out := printedBy(t, "stat", "-c", address, name); !strings.Contains(out, name+":") {
		t.Errorf("the name of a missing file has changed: %s", out)
	}
}

func TestTheNameInAnErrorIsNoAdvice(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	c := newRoot()
	c.SetContext(t.Context())
	if _, err := resolveTarget(c, []string{"127.0.0.1:7470"}); err != nil {
		t.Fatal(err)
	}
	err := &os.PathError{Op: "open", Path: "/notes/see dfs fsck", Err: os.ErrNotExist}
	if got := errorText(c, err); got != err.Error() {
		t.Errorf("got %s, want %v", got, err)
	}
}
