package install

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// holdLock takes one of apt's locks, until the file is closed.
func holdLock(t *testing.T, path string) *os.File {
	write(t, path, "")
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	check(t, err)
	t.Cleanup(func() { file.Close() })
	check(t, unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	return file
}

// The real apt and dpkg-query work on an empty root here, so they know no package and reach no mirror.
func TestSetupWaitsForAptAndStopsWithoutAPackage(t *testing.T) {
	tier.Long(t)
	root := t.TempDir()
	write(t, root+"/apt.conf", `Dir "`+root+`"; Dir::State::status "`+root+`/var/lib/dpkg/status";`)
	for _, file := range []string{"var/lib/dpkg/status", "etc/apt/sources.list", "var/cache/apt/archives/lock"} {
		write(t, root+"/"+file, "")
	}
	locks := []*os.File{holdLock(t, root+"/var/lib/apt/lists/lock"), holdLock(t, root+"/var/lib/dpkg/lock-frontend")}
	log, err := os.Create(root + "/log")
	check(t, err)
	defer log.Close()
	setup := exec.CommandContext(t.Context(), checkout+"/scripts/setup.sh", "long")
	setup.Env = append(os.Environ(), "APT_CONFIG="+root+"/apt.conf", "DPKG_ADMINDIR="+root+"/var/lib/dpkg")
	setup.Stderr = log
	check(t, setup.Start())
	ended := make(chan error, 1)
	go func() { ended <- setup.Wait() }()

	for i, lock := range locks {
		harness.Eventually(t, time.Minute, "the wait for "+lock.Name(), func() bool {
			if len(ended) > 0 {
				t.Fatalf("setup did not wait:\n%s", read(t, log.Name()))
			}
			return strings.Count(read(t, log.Name()), "dfs setup: waiting") > i
		})
		check(t, lock.Close())
	}
	err = <-ended
	if out := read(t, log.Name()); err == nil || strings.Count(out, "could not be installed") != 1 {
		t.Errorf("setup must stop at the first missing package, but ended with %v:\n%s", err, out)
	}
}
