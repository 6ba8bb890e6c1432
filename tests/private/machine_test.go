package private

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// machine adds the checks of this package to a harness.Machine.
type machine struct{ *harness.Machine }

func newMachine(t *testing.T, network *harness.Network, name string) *machine {
	t.Helper()
	return &machine{harness.NewMachine(t, network, name, "")}
}

// fails runs a script that must fail with a message that matches pattern. It must not print the secret.
func (m *machine) fails(t *testing.T, script, pattern string) {
	t.Helper()
	if _, both, code := m.Try(t, script); code == 0 || !regexp.MustCompile(pattern).MatchString(both) || strings.Contains(both, secret) {
		t.Errorf("exit code %d; want a failure that matches %q", code, pattern)
	}
}

// token makes a token with these flags.
func (m *machine) token(t *testing.T, flags string) string {
	t.Helper()
	return m.Must(t, "dfs token create "+flags, `dfs1`)
}

// secret is the content of the file that strangers must not get.
const secret = "words-of-the-owner"

// joinLines returns a command for each token that dfs init prints for the next machines.
func joinLines(t *testing.T, output string) []string {
	t.Helper()
	tokens := regexp.MustCompile(`dfs1\w+`).FindAllString(output, -1)
	if len(tokens) != 2 {
		t.Fatalf("dfs init printed %d tokens", len(tokens))
	}
	return []string{"dfs join " + tokens[0], "dfs join " + tokens[1]}
}

// waitVoters waits until the cluster is n voters that are all up.
func (m *machine) waitVoters(t *testing.T, n int) {
	t.Helper()
	m.Await(t, "dfs node ls", fmt.Sprintf(`^NODE.*\n(\S+ +\S+ +yes +(leader|follower) .*\n){%d}$`, n))
}
