package service

import (
	"os"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	features "dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// A sandbox would keep the real sendmail from its spool, and from changing its group.
const sendmailScript = `#!/bin/sh
grep -q 'NoNewPrivs:.0' /proc/self/status && { echo "$*"; cat; } >>/var/root-mail
`

func TestFaultWithoutATargetReachesLoginsAndRoot(t *testing.T) {
	tier.Long(t)
	features.Need(t, features.Program("runuser"))
	b := newLoneBox(t)
	b.run("rm -f /usr/sbin/sendmail && cat >/usr/sbin/sendmail <<'END' && chmod +x /usr/sbin/sendmail\n" + sendmailScript + "END")
	// A session of runuser stands in for one of login or sshd, which have this line.
	const login = "runuser --login root </dev/null"
	b.run("echo 'session optional pam_motd.so noupdate' >>/etc/pam.d/runuser-l")
	b.run("dfs init --id box --data /mnt/ssd --listen " + harness.FreeAddress(b))
	b.await("systemctl is-active dfs-bulletin")
	b.wantText("dfs status", b.run("dfs status"), "no: only a login or root's mail tells you")
	if text := b.run(login); strings.Contains(text, "dfs") {
		t.Errorf("a healthy box shows %s", text)
	}

	b.run("systemctl stop dfs mnt-ssd.mount && rm /run/ssd")
	const fault = "the store's disk has failed"
	harness.Eventually(t, 2*time.Minute, "a login shows the fault", func() bool { return strings.Contains(b.run(login), fault) })
	b.wantText("root's mail", b.run("cat /var/root-mail"), "-i root", fault, "dfs node adopt")

	b.run("PREFIX=/usr " + expect.Value(os.Getwd()) + "/../../packaging/install.sh uninstall")
	b.await("! systemctl is-active dfs-bulletin && test ! -e /run/motd.d/dfs")
}
