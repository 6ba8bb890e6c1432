package setup

import (
	"os"
	"regexp"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// holdTunnel makes a tunnel, and stands in for the program that gives it a carrier.
func (b *box) holdTunnel(name string) {
	b.t.Helper()
	namespace := expect.Value(os.Open(b.Namespace()))
	defer namespace.Close()
	var held int
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			held, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
		}
		done <- err
	}()
	must(b.t, <-done)
	b.t.Cleanup(func() { _ = unix.Close(held) })
	request := expect.Value(unix.NewIfreq(name))
	request.SetUint16(unix.IFF_TUN)
	must(b.t, unix.IoctlIfreq(held, unix.TUNSETIFF, request))
}

func TestBoxWithAVPN(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.TUN)
	b := newLoneBox(t)
	// The harness's own link is a tunnel too, so the LAN is a veth.
	b.run("ip link add lan0 type veth peer name lan1 && ip address add 192.168.1.5/24 dev lan0 && "+
		"ip link set lan0 up && ip link set lan1 up", "")
	b.holdTunnel("tun0")
	b.run("ip address add 10.8.0.6/24 dev tun0 && ip link set tun0 up && ip route add default via 10.8.0.1 metric 50", "")
	b.run("dfs setup --yes --dry-run --advertise 10.8.0.6", `10.8.0.6:7470, on tun0\n.*Your LAN may not reach`)
	b.run(sudo+"dfs setup --yes", `address +192.168.1.5:7470, on lan0\n`)
	b.run("ip link delete tun0 && echo kept >/mnt/dfs/file && sync /mnt/dfs/file && dfs status --wait-healthy", "")
}

// The pool has a directory on a disk with other files, and the successor of that disk lacks the directory.
func TestBlankDiskTakesThePathOfADeadOne(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.run("touch /mnt/disk1/film && dfs setup --yes"+withDisks, "/mnt/disk1/.dfs-pool")
	b.run("systemctl stop && umount /mnt/disk1 && systemctl restart", "")
	const advice = `run (dfs disk forget \w+), mount a new disk in its place, and on box1, run: (dfs disk add /mnt/disk1/.dfs-pool)`
	b.Await(t, "dfs status", advice)
	status, _, _ := b.Try(t, "dfs status")
	commands := regexp.MustCompile(advice).FindStringSubmatch(status)
	b.fails(commands[2], "it does not exist")
	b.run(commands[1], "")
	b.plugNew("/mnt/disk1")
	b.run(commands[2], "has the disk")
	b.run("dfs status --wait-healthy", "")
}
