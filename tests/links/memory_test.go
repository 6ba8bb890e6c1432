package links

import (
	"strconv"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// The machine's cgroup files are an imitation, so the test itself compares the mount's peak with the limit.
func TestMountFitsIntoItsCgroup(t *testing.T) {
	tier.Long(t)
	const limitKiB = 256 << 10
	a := harness.NewMachine(t, harness.NewNetwork(t, 1), "a", "")
	a.Must(t, `set -e; dfs init --listen 127.0.0.1; mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory
		echo `+strconv.Itoa(limitKiB<<10)+` | tee memory.max memory/memory.limit_in_bytes`, "")
	a.Must(t, "dfs mount --foreground /mnt/dfs >log 2>&1 & echo $! >/run/mount.pid", "")
	a.Await(t, "cat log", "msg=mounted")
	a.Must(t, `set -e; cd /mnt/dfs; yes | head -c 320M | split -b 32M; dfs snapshot create s
		cat x* .dfs/snapshots/s/xa[ab] | wc -c`, "402653184")
	peakKiB, err := strconv.Atoi(a.Must(t, "grep VmHWM /proc/$(cat /run/mount.pid)/status | tr -cd 0-9", ""))
	must(t, err)
	if peakKiB > limitKiB*7/8 { // the kernel's buffers count too
		t.Fatalf("the mount has used %d of %d KiB", peakKiB, limitKiB)
	}
	for flags, want := range map[string]string{
		"": "67108864", "--cache 256M": "268435456", "-o cache=1G": "1073741824", "--cache-blocks 2": "8192",
	} {
		a.Must(t, "dfs umount /mnt/dfs && rm log && dfs mount --log $PWD/log /mnt/dfs "+flags+" && cat log",
			"cache_bytes="+want+"\n")
	}
}
