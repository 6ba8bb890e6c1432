package containers

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"dfs/tests/support/dockertest"
	"dfs/tests/support/expect"
)

func systemctlExits(t *testing.T, code string) {
	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(dir+"/systemctl", []byte("#!/bin/sh\nexit "+code), 0o755))
	t.Setenv("PATH", dir)
}

// A connection would start the daemon.
func TestAStoppedDockerIsNotAsked(t *testing.T) {
	systemctlExits(t, "3")
	state, err := AskDocker(t.Context(), "docker", dockertest.With(t, `{"DockerRootDir": "/d"}`, "[]"))
	if err == nil || state.DockerRootDir != "" {
		t.Errorf("got %+v, %v", state, err)
	}
}

func TestDockerHangs(t *testing.T) {
	systemctlExits(t, "0")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := AskDocker(ctx, "docker", dockertest.Serve(t, map[string]string{"/info": "{}"}))
	if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		t.Errorf("got %v; the test's own deadline: %v", err, ctx.Err())
	}
}
