package posixclient_test

import (
	"os/exec"
	"testing"

	"dfs/tests/support/tier"
)

func TestBuildsForMacOS(t *testing.T) {
	tier.Long(t)
	buildFor(t, "darwin", "arm64")
}

func TestBuildsForWindows(t *testing.T) {
	tier.Long(t)
	buildFor(t, "windows", "amd64")
}

// buildFor compiles this package for another platform. Nothing runs the result, so it needs no optimization.
func buildFor(t *testing.T, system, processor string) {
	build := exec.CommandContext(t.Context(), "go", "build", "-gcflags=all=-N -l -dwarf=false", ".")
	build.Env = append(build.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
