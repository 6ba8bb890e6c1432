package private

import (
	"regexp"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestAdoptAfterFalseStarts reinstalls a lone box, whose owner first makes an empty cluster, and is then interrupted.
func TestAdoptAfterFalseStarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const adopt = "dfs node adopt --data /var/lib/store"
	box := newMachine(t, harness.NewNetwork(t, 1), "box")
	box.Must(t, "mkdir /var/lib/disk && dfs init --data /var/lib/store --disk /var/lib/disk --listen 127.0.0.1:7480", "")
	box.Await(t, "dfs disk ls", " ok ")
	box.Must(t, "echo kept | dfs write /file && mv /etc/dfs /etc/lost", "")
	box.fails(t, adopt, "a node is running")
	box.Must(t, "systemctl stop && dfs init --disk /var/lib/disk", "(?s)earlier cluster.*dfs node adopt")

	_, refusal, _ := box.Try(t, adopt)
	box.Must(t, regexp.MustCompile("systemctl stop.*").FindString(refusal)+" && touch /run/fail-to-start", "")
	box.Must(t, "mkdir -p /etc/dfs/credentials.new && touch /etc/dfs/credentials.new/roster.json", "")
	box.fails(t, adopt, "repeat this command")
	box.Must(t, "rm /run/fail-to-start && "+adopt, "(?s)keeps its keys.*127.0.0.1:7480.*node box runs")
	box.Must(t, "dfs read /file", "kept")

	// A backup of the configuration keeps even the logins that are newer. It names the old path of the disk.
	box.Must(t, "cp -r /etc/dfs /etc/backup && dfs login --config login "+box.token(t, "--role mount"), "")
	box.Must(t, "echo '  disk: /var/lib/disk' >>/etc/backup/dfs.yaml && systemctl stop", "")
	box.Must(t, "rm -r /etc/dfs /etc/systemd/system/dfs.service.d && mv /var/lib/disk /var/lib/moved", "")
	box.Must(t, "mv /etc/backup /etc/dfs && "+adopt+" --disk /var/lib/moved", "keeps its keys")
	box.Await(t, "dfs disk ls", "moved.* ok | ok .*moved")
	box.Await(t, "dfs read --config login /file", "kept")
}
