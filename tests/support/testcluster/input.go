package testcluster

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Pipe runs a command of dfs that must succeed, with input as its standard input. It returns both outputs.
func (c *Cluster) Pipe(t testing.TB, input string, args ...string) string {
	t.Helper()
	out, err := c.TryInput(input, args...)
	if err != nil {
		t.Fatalf("dfs %q: %v\n%s", args, err, out)
	}
	return out
}

// TryProgram runs any program in an empty directory, for at most two minutes. It returns both outputs, which the
// error also has.
func TryProgram(t testing.TB, input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s", program, args, err, out)
	}
	return string(out), err
}

// RunProgram is TryProgram for a program that must succeed, and reads no input.
func RunProgram(t testing.TB, program string, args ...string) string {
	t.Helper()
	out, err := TryProgram(t, "", program, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
