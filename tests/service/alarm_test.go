package service

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/node/observe/notify"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/loopdev"
	features "dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

const (
	adoptCommand = "dfs node adopt --data /mnt/ssd --disk /mnt/disk1"
	alarmTargets = "/etc/dfs/credentials/alarm-targets.json"
)

// loneBox is a container with its store on a loop device, and a webhook outside.
type loneBox struct {
	container
	device, image, url string
	messages           chan notify.Message
	refusals           *atomic.Int32 // the webhook refuses so many messages
}

func newLoneBox(t *testing.T) loneBox {
	t.Parallel()
	features.Need(t, features.LoopDevices, features.Program("fsfreeze"))
	b := loneBox{image: t.TempDir() + "/ssd", messages: make(chan notify.Message, 100), refusals: new(atomic.Int32)}
	must(t, exec.Command("mkfs.ext4", "-q", "-O", "encrypt", "-e", "remount-ro", b.image, "2G").Run())
	b.device = strings.TrimSpace(string(expect.Value(exec.Command("losetup", "--find", "--show", b.image).Output())))
	t.Cleanup(func() { must(t, exec.Command("losetup", "--detach", b.device).Run()) })
	webhook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if json.NewDecoder(r.Body).Decode(&m) != nil || b.refusals.Add(-1) >= 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if m.Verdict == "down" || m.Event != notify.Problem { // the node warns of a missing backup, for example
			b.messages <- m
		}
	}))
	t.Cleanup(webhook.Close)
	b.url = webhook.URL + "/secret"
	// In a container, systemd ignores the lines for devices in /dev.
	b.container = boot(t, map[string]string{"fstab": "/run/ssd /mnt/ssd ext4 nofail 0 0\n"})
	b.addDevices()
	number := strings.TrimSpace(read("/sys/block/" + strings.TrimPrefix(b.device, "/dev/") + "/dev"))
	b.run("mknod /run/ssd b " + strings.Replace(number, ":", " ", 1) + " && systemctl restart mnt-ssd.mount")
	return b
}

// setUp makes the node, and returns the output of dfs notify add.
func (b loneBox) setUp(flags string) string {
	b.run("dfs init --id box --data /mnt/ssd --listen " + harness.FreeAddress(b) + " " + flags)
	return b.run("dfs notify add " + b.url)
}

func (b loneBox) setUpWithPoolDisk() {
	b.run("mkdir /mnt/disk1 && mount -t tmpfs -o size=1g tmpfs /mnt/disk1")
	b.setUp("--allow-tmpfs --disk /mnt/disk1")
}

func (b loneBox) wantText(what, text string, parts ...string) {
	b.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			b.Errorf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

// hears waits for the message that follows a fault, and checks that none has come before.
func (b loneBox) hears(fault func(), parts ...string) {
	b.Helper()
	if len(b.messages) > 0 {
		b.Fatalf("a false alarm: %s", (<-b.messages).Text)
	}
	began := time.Now()
	fault()
	select {
	case m := <-b.messages:
		b.Logf("after %v: %s\n%s", time.Since(began).Round(time.Second), m.Title, m.Text)
		b.wantText("the message", m.Title+m.Text, append(parts, "the store's disk has failed")...)
	case <-time.After(2*time.Minute - time.Since(began)):
		b.Fatal("no message within 2 minutes")
	}
}

func (b loneBox) commandsSay(parts ...string) {
	b.Helper()
	for _, command := range []string{"dfs status", "dfs doctor"} {
		out, err := b.try(command)
		if err == nil {
			b.Errorf("%s has succeeded", command)
		}
		b.wantText(command, out, parts...)
	}
}

func TestBoxReportsItsDeadSSD(t *testing.T) {
	tier.Long(t)
	t.Run("idle, and set up by the last release", func(t *testing.T) {
		b := newLoneBox(t)
		install := func(source, binary string) {
			b.run(fmt.Sprintf("PREFIX=/usr %s/packaging/install.sh install %s", source, binary))
		}
		install(harness.Release09.Source(t), harness.Release09.Binary(t))
		b.setUpWithPoolDisk()
		install(expect.Value(os.Getwd())+"/../..", harness.Binary(t))
		b.run("systemctl restart dfs")
		b.await("test -e " + alarmTargets + " && dfs status | grep 'you are told by webhook while the box runs'")
		const cause = "the disk of /mnt/ssd has failed: "
		b.hears(func() { loopdev.Resize(t, b.device, b.image, 512) }, cause, adoptCommand)
		b.commandsSay(cause, adoptCommand)
	})
	t.Run("missing at a boot", func(t *testing.T) {
		b := newLoneBox(t)
		b.setUpWithPoolDisk()
		b.await("test -e " + alarmTargets)
		b.run("systemctl stop dfs dfs-alarm mnt-ssd.mount && rm /run/ssd")
		b.refusals.Store(1)
		const cause = "the disk of /mnt/ssd has failed or is not mounted"
		b.hears(func() { b.run("systemctl start --no-block dfs") }, cause, adoptCommand)
		b.commandsSay(cause, adoptCommand)
	})
	t.Run("encrypted, and hanging", func(t *testing.T) {
		b := newLoneBox(t)
		b.wantText("dfs notify add", b.setUp("--encrypt"), "unencrypted on its system disk")
		b.await("test -e " + alarmTargets)
		b.wantText("the owner and the mode", b.run("stat -c '%U %a' "+alarmTargets), "dfs 600")
		b.run("dfs notify rm $(dfs notify ls | awk 'NR == 2 { print $1 }')")
		b.wantText("dfs notify add", b.run("dfs notify add "+strings.Replace(b.url, "//", "//ann:hunter2@", 1)), "off its system disk")
		b.await("grep -r hunter2 /run/dfs-alarm && dfs status | grep 'no target is left while the box is locked'")
		b.run("systemctl restart dfs")
		t.Cleanup(func() { b.run("fsfreeze --unfreeze /mnt/ssd") })
		b.hears(func() { b.run("fsfreeze --freeze /mnt/ssd") }, "the disk of /mnt/ssd has failed: no reply")
		b.run("! grep -r hunter2 /etc/dfs")
	})
}
