package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"dfs/internal/client/config"
	"dfs/tests/support/accounttest"
)

// transcriptOf returns both streams of a command that gets a password as its input, and then its error.
func transcriptOf(t *testing.T, command string) string {
	var out bytes.Buffer
	root := newRoot()
	root.SetIn(strings.NewReader(accounttest.Password))
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(command))
	if err := root.ExecuteContext(t.Context()); err != nil {
		out.WriteString(err.Error())
	}
	return out.String()
}

func wantOutput(t *testing.T, command string, patterns ...string) string {
	t.Helper()
	out := transcriptOf(t, command)
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Fatalf("dfs %s does not print %s:\n%s", command, pattern, out)
		}
	}
	return out
}

func TestAnOperatorLearnsOfTheSharedFoldersQuota(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	_, address := startLeader(t)
	t.Setenv(clusterVariable, address)
	const add, unlimited = "user add anna --password-stdin --quota ", "/home/shared has no quota"
	wantOutput(t, add+"1.000GB", "write 1000G or 1G")
	wantOutput(t, add+"5000", "it has no unit")
	wantOutput(t, add+"1,5T", "a comma")
	added := wantOutput(t, add+"2M", "quota is 2.0 MiB", "address with anna/", unlimited)
	wantOutput(t, "user ls", `\(shared\) +- +- +none`, unlimited)
	wantOutput(t, "doctor", unlimited+".*\n *Next: dfs quota set -c "+address+" /home/shared --size 2M")

	_, advice, _ := strings.Cut(added, "run: dfs ")
	replyTo(t, strings.ReplaceAll(advice, "'", ""))
	after := wantOutput(t, "user ls", `\(shared\) +- +\d.* 2.0 MiB`) + transcriptOf(t, "doctor")
	if strings.Contains(after, unlimited) {
		t.Errorf("after dfs %s:\n%s", advice, after)
	}
}
