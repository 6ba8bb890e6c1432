package service

import (
	"path"
	"regexp"
	"strings"
	"testing"

	features "dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
)

// mediaUnit stands for a media server. It writes the names of new files to its journal.
const mediaUnit = `[Service]
User=media
ExecStart=inotifywait --monitor --event create /srv/photos
[Install]
WantedBy=multi-user.target
`

// codeIn returns the indented lines of a section of a guide.
func codeIn(guide, heading string) string {
	_, section, _ := strings.Cut(read("../../docs/guides/"+guide), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	return strings.ReplaceAll(strings.Join(regexp.MustCompile(`(?m)^    .*\n`).FindAllString(section, -1), ""), "sudo ", "")
}

// testSecondPaths follows the recipes with a bind mount on a box. Both must outlast the death of its mount.
func testSecondPaths(t *testing.T, c *testcluster.Cluster) {
	features.Need(t, features.Program("inotifywait"))
	m := boot(t, map[string]string{"fstab": codeIn("mounting.md", "Give a directory a second path"),
		"systemd/system/minidlna.service": mediaUnit})
	m.run("mount -t tmpfs -o mode=755 tmpfs /srv && useradd --system media && ln -s '" + c.Nodes[0].Config + "' /etc/dfs")
	m.run("systemctl start dfs-mount@mnt-dfs && mkdir -p /mnt/dfs/projects /mnt/dfs/home/shared/Photos")
	m.run("echo kept >/mnt/dfs/projects/plan && dfs sync /mnt/dfs && systemctl start /srv/projects")
	m.run(codeIn("other-servers.md", "Let a media server notice new files"))
	expectBoth := func(photo string) {
		m.await("grep kept /srv/projects/plan")
		m.run("cp /mnt/dfs/projects/plan /srv/projects 2>&1 | grep 'same file'")
		file := path.Join("/home/shared", "Photos", photo) + "$$"
		m.await("echo | dfs write " + file + "; journalctl --unit minidlna | grep 'CREATE " + photo + "'")
	}
	expectBoth("beach")
	m.run("dfs doctor --data /run >/run/report || true; grep mounts /run/report; ! grep 'two mounts' /run/report")
	m.run("kill -KILL " + m.run(mountPID))
	expectBoth("forest")
}
