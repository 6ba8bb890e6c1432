package testcluster

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

// Do runs a command of dfs that must succeed, and returns its standard output.
func (c *Cluster) Do(t testing.TB, args ...string) string {
	t.Helper()
	out, err := c.Try(args...)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// Says is Do for a command whose standard output must match pattern; see expect.Match.
func (c *Cluster) Says(t testing.TB, pattern string, args ...string) {
	t.Helper()
	expect.Match(t, pattern, c.Do(t, args...))
}

// Refuses runs a command that must fail, and print something that matches pattern.
func (c *Cluster) Refuses(t testing.TB, pattern string, args ...string) {
	t.Helper()
	out, err := c.TryInput("", args...)
	if err == nil {
		t.Fatalf("dfs %q has succeeded:\n%s", args, out)
	}
	expect.Match(t, pattern, out)
}

// Query runs a command with --json, and returns the decoded output.
func Query[T any](t testing.TB, c *Cluster, args ...string) (result T) {
	t.Helper()
	expect.NoError(t, json.Unmarshal([]byte(c.Do(t, append(args, "--json")...)), &result))
	return result
}

// Login runs dfs login with a new token, and returns the configuration directory. tokenFlags give the role and limits.
func (c *Cluster) Login(t testing.TB, name string, tokenFlags ...string) string {
	t.Helper()
	token := c.Do(t, append([]string{"token", "create"}, tokenFlags...)...)
	dir := filepath.Join(c.Dir, "config-"+name)
	c.Do(t, "login", strings.TrimSpace(token), "--name", name, "--config", dir)
	return dir
}
