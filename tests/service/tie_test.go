package service

import (
	"fmt"
	"regexp"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const (
	// mountPID prints the number of the mount's process, or nothing.
	mountPID = `pgrep --newest --full '^[^ ]*(dfs mount|mount.dfs) '`

	// engineUnit resembles Debian's docker.service, but has a tighter start limit. It records which mount process exists
	// at its start and at the end of its stop. With /run/slow, the stop outlasts the RestartSec= of dfs-mount@.service.
	engineUnit = `[Unit]
Requires=engine.socket
After=engine.socket
[Service]
ExecStartPre=sh -c "echo start $$(` + mountPID + `) >>/run/events"
Type=notify
NotifyAccess=all
ExecStart=sh -c 'cd /mnt/dfs && systemd-notify --ready && exec sleep infinity'
ExecStopPost=sh -c "[ ! -e /run/slow ] || sleep 3; echo stop $$(` + mountPID + `) >>/run/events"
StartLimitBurst=2
StartLimitInterval=1h
[Install]
WantedBy=multi-user.target
`
	plainUnit = "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n"

	// releasedDropIn is the with-dfs.conf of release 0.7.
	releasedDropIn = "[Unit]\nRequiresMountsFor=/mnt/dfs\n[Install]\nWantedBy=mnt-dfs.mount\n"

	fstabLines = `none /mnt/dfs dfs _netdev,nofail 0 0
/mnt/dfs /mnt/view none _netdev,nofail,bind,x-systemd.requires=mnt-dfs.mount,x-systemd.wanted-by=mnt-dfs.mount 0 0
`
)

// tied is a container whose engine.service is tied to the mount at /mnt/dfs.
type tied struct {
	container
	unit   string // of the mount
	config string // of the cluster
}

// newTied returns a container whose mount fails, because /etc/dfs is missing.
func newTied(t *testing.T, c *testcluster.Cluster, unit, fstab string) tied {
	m := tied{unit: unit, config: c.Nodes[0].Config, container: boot(t, map[string]string{
		"fstab":                                        fstab,
		"systemd/system/engine.service":                engineUnit,
		"systemd/system/engine.socket":                 "[Socket]\nListenStream=/run/engine.sock\n",
		"systemd/system/off.service":                   plainUnit,
		"systemd/system/viewer.service":                plainUnit,
		"systemd/system/old.service":                   plainUnit,
		"systemd/system/old.service.d/with-dfs.conf":   releasedDropIn,
		"systemd/system/shutdown.target.d/umount.conf": "[Unit]\nConflicts=mnt-dfs.mount\n", // but no mount of the host
	})}
	m.run(`cd /etc/systemd/system
		for name in engine off viewer; do install -Dm644 -t $name.service.d /usr/share/dfs/examples/with-dfs.conf; done
		sed -i s/mnt-dfs/mnt-view/ viewer.service.d/with-dfs.conf
		systemctl enable engine off && systemctl disable off`)
	return m
}

func TestServiceTiedToAMount(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	t.Run("unit", func(t *testing.T) {
		m := newTied(t, c, "dfs-mount@mnt-dfs.service", "")
		m.run("systemctl enable " + m.unit + " && systemctl start --no-block " + m.unit)
		m.comesLate()
		m.followsNewMounts()
		m.stopsFirst()
	})
	t.Run("second paths", func(t *testing.T) { testSecondPaths(t, c) })
	t.Run("fstab", func(t *testing.T) {
		m := newTied(t, c, "mnt-dfs.mount", fstabLines)
		m.run("systemctl enable viewer old")
		m.comesLate()
		const others = "systemctl is-active viewer && systemctl is-active old"
		m.await(others)
		pids := m.run("systemctl show --property MainPID --value viewer old | grep .")
		m.followsNewMounts()
		m.await(others + " && stat -f /mnt/view")
		m.run("for pid in $(echo '" + pids + "'); do test ! -e /proc/$pid; done")
		m.stopsFirst()
	})
}

// awaitEvents waits until the engine runs on a mount process other than old. It checks the events that precede this
// start, and returns the new process.
func (m tied) awaitEvents(old, before string) string {
	m.Helper()
	m.await(fmt.Sprintf(`tail -n 1 /run/events | grep '^start .' | grep -vx 'start %s' && systemctl is-active engine`, old))
	pid := m.run(mountPID)
	if got, want := m.run("stat -f /mnt/dfs >/dev/null && cat /run/events && : >/run/events"), before+"start "+pid; got != want {
		m.Fatalf("the engine has recorded:\n%s\nwant:\n%s", got, want)
	}
	return pid
}

// comesLate fails more starts than systemd's default limit allows.
func (m tied) comesLate() {
	m.run(`for i in 1 2 3 4 5 6; do if systemctl start engine; then exit 1; fi; done; test ! -e /run/events`)
	m.run("if journalctl | grep 'repeated too quickly'; then exit 1; fi")
	m.run("ln -s '" + m.config + "' /etc/dfs")
	m.awaitEvents("", "")
}

func (m tied) followsNewMounts() {
	pid := m.run(mountPID)
	m.run("systemctl restart " + m.unit)
	pid = m.awaitEvents(pid, "stop "+pid+"\n")

	// The mount dies while a program without a tie keeps it busy.
	m.run("touch /run/slow && systemd-run --unit busy --property Type=exec --working-directory /mnt/dfs sleep infinity")
	m.run("kill -KILL " + pid)
	pid = m.awaitEvents(pid, "stop\n")

	// It dies, and the next attempt fails.
	m.run("rm /run/slow /etc/dfs && kill -KILL " + pid)
	m.await("grep stop /run/events && systemctl show --property Job engine | grep -x Job=")
	m.run("ln -s '" + m.config + "' /etc/dfs")
	m.awaitEvents(pid, "stop\n")

	m.run("umount --lazy /mnt/dfs")
	if m.unit != "mnt-dfs.mount" {
		m.run("kill " + m.run(mountPID))
	}
	m.await("grep stop /run/events && systemctl show --property ActiveState engine | grep =inactive")
	m.run(": >/run/events && systemctl start " + m.unit)
	m.awaitEvents(pid, "")
	m.run("systemctl show --property InvocationID off | grep -x InvocationID=")
}

// stopsFirst queues the stops of a shutdown.
func (m tied) stopsFirst() {
	pid := m.run(mountPID)
	m.run("touch /run/slow && systemctl start --job-mode replace-irreversibly shutdown.target")
	m.await("grep stop /run/events && ! findmnt /mnt/dfs")
	if got := m.run("cat /run/events"); got != "stop "+pid {
		m.Errorf("the engine has recorded %q, want a stop while process %s runs", got, pid)
	}
}

// TestDoctorAdvisesTheTie follows the advice for a program that is named dockerd, and has a file open in the mount.
// api.socket stands in for its API.
func TestDoctorAdvisesTheTie(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	m := boot(t, map[string]string{
		"fstab": "none /mnt/my-dfs dfs _netdev,nofail 0 0\n",
		"systemd/system/docker.service": "[Service]\nType=exec\nStandardOutput=append:/mnt/my-dfs/metadata.db\n" +
			"ExecStart=/usr/bin/dockerd infinity\n[Install]\nWantedBy=multi-user.target\n",
		"systemd/system/api.socket":   "[Socket]\nListenStream=/run/docker.sock\nAccept=yes\n",
		"systemd/system/api@.service": "[Service]\nStandardInput=socket\nExecStart=sh /etc/api.sh\n",
		"api.sh":                      `sed -n '/^\r$/q' && printf 'HTTP/1.0 200 OK\r\n\r\nnull'`,
	})
	m.run("ln -s '" + c.Nodes[0].Config + "' /etc/dfs && cp --remove-destination /usr/bin/sleep /usr/bin/dockerd")
	m.await("systemctl start /mnt/my-dfs")
	m.run("systemctl enable --now docker && systemctl start api.socket")
	doctor := func() string {
		return m.run("dfs doctor --data /run | grep -A1 '^[a-z]* *containers '")
	}
	advice := doctor()
	expect.Contains(t, advice, "lacks the option end-on-fence", "docker.service is not tied")
	m.run(regexp.MustCompile(`printf .*`).FindString(advice))
	m.run("sed -i s/nofail/nofail,end-on-fence/ /etc/fstab && " + regexp.MustCompile(`systemctl daemon-reload .*`).FindString(advice))
	m.await("systemctl is-active docker")
	expect.Match(t, `^ok +containers +Docker uses /mnt/my-dfs, and is tied to it`, doctor())

	m.run("sed -i s/end-on-fence/via/ /etc/fstab && systemctl daemon-reload && systemctl restart /mnt/my-dfs")
	m.await("systemctl is-active docker")
	expect.Contains(t, doctor(), "a thin mount")
}
