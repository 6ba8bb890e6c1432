package setup

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// The tests mostly wait for elections and leases, so several run at once unless -parallel is given.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	harness.MainInOwnNetworkAndMounts(m)
}

const (
	patience = 2 * time.Minute

	// sudo begins a command as sudo does for the user ann.
	sudo = "SUDO_USER=ann "
	// withDisks names the disks of plugThree.
	withDisks = " --data /mnt/ssd --disk /mnt/disk1 --disk /mnt/disk2"
	// keys is a directory that outlasts the power.
	keys = "/var/lib/keys"

	nothingToAdd = "Setup has nothing to add"
)

// hidingScript makes the host's further file systems read-only in the machine's namespace, so setup does not list them.
// Setup takes no directory on /, and its default store is on the machine's system disk.
const hidingScript = `findmnt -rn -o TARGET -O rw -t ext2,ext3,ext4,xfs,btrfs,zfs,f2fs,exfat,vfat,ntfs,ntfs3,fuseblk |
	while read -r point; do case $point in /|/run/*|/mnt/*|/var/lib|/var/log) continue;; esac
		point=$(env printf %b "$point"); ! mountpoint -q "$point" || mount -o remount,bind,ro "$point" || exit; done`

var must = expect.NoError

// box is a machine whose scripts belong to one test.
type box struct {
	*harness.Machine
	t *testing.T
}

// newBox starts a machine that has only a system disk.
func newBox(t *testing.T, network *harness.Network, name string) *box {
	t.Helper()
	machine.Need(t, machine.Encryption)
	b := &box{harness.NewMachine(t, network, name, newSystemDisk(t)), t}
	b.hideHostDisks()
	b.install()
	return b
}

func newLoneBox(t *testing.T) *box { return newBox(t, harness.NewNetwork(t, 1), "box1") }

func newSystemDisk(t *testing.T) harness.Image { return harness.NewImage(t, "1G", "^encrypt") }

func (b *box) hideHostDisks() {
	b.t.Helper()
	if _, stderr, code, err := b.Output(hidingScript); code != 0 || err != nil {
		b.t.Fatalf("cannot hide the host's disks: %v: %s", err, stderr)
	}
}

func (b *box) install() {
	b.t.Helper()
	b.run("echo ann:x:64200:64200::/:/bin/sh >>/etc/passwd && : >/etc/fstab && mkdir "+keys+
		" && sync -f /run/system", "")
}

// powerOn also starts the mounts that are enabled. They fail if the node does not run.
func (b *box) powerOn() {
	b.t.Helper()
	b.PowerOn(b.t)
	b.hideHostDisks()
	b.Try(b.t, "systemctl start remote-fs.target")
}

func (b *box) run(script, pattern string) string {
	b.t.Helper()
	return b.Must(b.t, script, pattern)
}

// fails runs a script that must fail with a message that matches pattern. It returns both outputs.
func (b *box) fails(script, pattern string) string {
	b.t.Helper()
	_, both, code := b.Try(b.t, script)
	if code == 0 || !regexp.MustCompile(pattern).MatchString(both) {
		b.t.Fatalf("exit code %d; want a failure that matches %q", code, pattern)
	}
	return both
}

// state lists all that setup could change.
func (b *box) state() string {
	b.t.Helper()
	return b.run(`find /run/system/upper /var/lib /mnt /run/home -printf '%p %U %m %T@\n' | sort | cksum`, "")
}

// refuses is fails for a script that must also change nothing.
func (b *box) refuses(script, pattern string) string {
	b.t.Helper()
	before := b.state()
	output := b.fails(script, pattern)
	if b.state() != before {
		b.t.Fatal("the command has changed the machine")
	}
	return output
}

// A drive is what the kernel's attribute "rotational" says of it.
type drive string

const ssd, hardDisk drive = "0", "1"

// plug mounts an empty disk that can be encrypted.
func (b *box) plug(dir string, kind drive) {
	b.t.Helper()
	b.Plug(b.t, harness.NewImage(b.t, "1G", "encrypt"), dir)
	b.setDrive(dir, kind)
}

// setDrive restores the attribute at the test's end, because it outlasts the use of a loop device.
func (b *box) setDrive(dir string, kind drive) {
	b.t.Helper()
	device := b.run("basename $(findmnt -n -o SOURCE '"+dir+"')", `^loop\d+\n$`)
	attribute := "/sys/block/" + device + "/queue/rotational"
	before, err := os.ReadFile(attribute)
	must(b.t, err)
	must(b.t, os.WriteFile(attribute, []byte(kind), 0))
	b.t.Cleanup(func() { must(b.t, os.WriteFile(attribute, before, 0)) })
}

// plugNew is plug for a test in which the kind of drive does not matter. Such a disk may change its loop device.
func (b *box) plugNew(dirs ...string) {
	b.t.Helper()
	for _, dir := range dirs {
		b.Plug(b.t, harness.NewImage(b.t, "1G", "encrypt"), dir)
	}
}

func (b *box) plugThree() { b.plugNew("/mnt/ssd", "/mnt/disk1", "/mnt/disk2") }

// webhook is a server on a box's loopback.
type webhook struct {
	url      string
	messages atomic.Int64
}

func (b *box) newWebhook() *webhook {
	b.t.Helper()
	var listener net.Listener
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		namespace, err := os.Open(b.Namespace())
		if err == nil {
			defer namespace.Close()
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			listener, err = net.Listen("tcp", "127.0.0.1:0")
		}
		done <- err
	}()
	must(b.t, <-done)
	hook := &webhook{url: fmt.Sprintf("http://%s/hook", listener.Addr())}
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { hook.messages.Add(1) })}
	go func() { _ = server.Serve(listener) }() // until Close
	b.t.Cleanup(func() { _ = server.Close() })
	return hook
}

// wantProtection waits until the five lines of status say yes, except for the given risks.
func (b *box) wantProtection(except ...admin.Risk) {
	b.t.Helper()
	want := map[admin.Risk]bool{protection.PoolDisk: true, protection.StoreDisk: true, protection.Deletion: true,
		protection.SiteLoss: true, protection.Unnoticed: true}
	for _, risk := range except {
		want[risk] = false
	}
	var status struct{ Protection []admin.Protection }
	defer func() { b.t.Logf("%+v", status.Protection) }()
	harness.Eventually(b.t, patience/2, fmt.Sprint("the protection ", want), func() bool {
		status.Protection = nil
		stdout, _, _, err := b.Output("dfs status --json; sleep 0.1")
		must(b.t, err)
		must(b.t, json.Unmarshal([]byte(stdout), &status))
		got := map[admin.Risk]bool{}
		for _, line := range status.Protection {
			got[line.Risk] = line.State == protection.Yes
		}
		return maps.Equal(got, want)
	})
}

// wantMount checks that ann owns the mount's top directory, and can write there.
func (b *box) wantMount() {
	b.t.Helper()
	b.run("findmnt -n -o FSTYPE /mnt/dfs && stat -c %U /mnt/dfs", `dfs\nann\n`)
	b.run("setpriv --reuid ann --regid 64200 --clear-groups sh -c 'echo hello >/mnt/dfs/note && sync /mnt/dfs/note'", "")
}
