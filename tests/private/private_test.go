package private

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/client/enrol"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// site is a cluster of three boxes, a desk that mounts it, and a machine of somebody else.
type site struct {
	box1, box2, box3, desk, stranger *machine
	joinLine                         string // used up
}

// TestThreeBoxes joins three boxes and a desktop, and then tries the cluster that they have made.
func TestThreeBoxes(t *testing.T) {
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	var s site
	s.box1, s.box2, s.box3 = newMachine(t, network, "box1"), newMachine(t, network, "box2"), newMachine(t, network, "box3")
	s.desk, s.stranger = newMachine(t, network, "desk"), newMachine(t, network, "stranger")

	join := joinLines(t, s.box1.Must(t, "dfs init", "address +"+s.box1.Address+":7470"))
	s.joinLine = join[0]
	s.box2.Must(t, s.joinLine, "node box2 votes")
	s.box3.Must(t, join[1], "node box3 votes")
	s.desk.Must(t, "dfs login "+s.box1.token(t, "--role mount")+" && dfs mount /mnt/dfs", "mounted at /mnt/dfs")

	s.desk.Must(t, "echo "+secret+" > /mnt/dfs/diary", "")
	s.box3.Must(t, "dfs read /diary", "^"+secret+"\n$")
	s.box2.Must(t, "dfs status --wait-healthy", "healthy")

	t.Run("strangers", s.strangers)
	t.Run("client", s.client)
	t.Run("addresses", s.addresses)
	t.Run("tokens", s.tokens)
	t.Run("dates", s.dates)
	t.Run("files", s.files)
	t.Run("beside a plain cluster", s.besidePlain)
	t.Run("revocation", s.revocation)
}

func (s *site) strangers(t *testing.T) {
	at := s.box1.Address + ":7470"
	s.stranger.fails(t, "dfs read --wait 1s "+at+" /diary", "TLS")
	s.stranger.fails(t, "dfs status "+at, "TLS")
	s.stranger.Must(t, "dfs init --config other --allow-tmpfs --no-start", "dfs server --config /run/home/other")
	s.stranger.fails(t, "dfs read --wait 1s --config other "+at+" /diary", "another cluster")
	s.stranger.fails(t, s.joinLine, "used")
	s.stranger.fails(t, "dfs config print", "no configuration")
}

func (s *site) client(t *testing.T) {
	s.desk.Must(t, "cd /mnt/dfs && mkdir ann && echo hers > ann/note && echo his > ann/roots && chmod 600 ann/* && chown 1000 ann ann/note", "")
	const limits = "--role client --uid 1000 --gid 1000 --subtree /ann"
	s.stranger.Must(t, "dfs login --config reader "+s.box2.token(t, limits+" --read-only"), "Logged in")
	s.stranger.Must(t, "dfs login --config writer "+s.box3.token(t, limits), "Logged in")
	s.stranger.Must(t, "dfs read --config reader /note", "^hers\n$")
	s.stranger.fails(t, "dfs read --config reader /roots", "permission denied")
	s.stranger.fails(t, "dfs read --config reader /../diary", "no such file")
	s.stranger.fails(t, "dfs mkdir --config reader /new", "read-only")
	s.stranger.fails(t, "dfs node remove --force --config writer box3", "role")
	s.stranger.Must(t, "DFS_CONFIG=writer dfs mkdir /new", "")
	s.desk.Must(t, "stat -c %u /mnt/dfs/ann/new", "^1000\n$")
}

// The desk has its configuration in the default place.
func (s *site) addresses(t *testing.T) {
	s.desk.Must(t, "dfs status "+s.box2.Address, "healthy")
	s.desk.Must(t, "DFS_CLUSTER="+s.box3.Address+" dfs read diary", secret)
	s.desk.Must(t, "dfs ls ann", "note")
	s.desk.Must(t, "dfs ls "+s.box1.Address, "diary")
	s.desk.fails(t, "dfs status --config none "+s.box2.Address, "TLS")
	s.box1.Must(t, "dfs status "+s.box3.Address, "healthy") // box1's file does not name box3
	s.box1.fails(t, "dfs status 127.0.0.1", "TLS")
	s.box1.Must(t, "dfs status --config /etc/dfs 127.0.0.1", "healthy")
	s.box1.fails(t, "dfs node remove box2 box3", "one argument too many")
}

func (s *site) tokens(t *testing.T) {
	expiring := s.box1.token(t, "--role monitor --ttl 1s")
	token := s.box1.token(t, "--role monitor")
	foreign := strings.TrimPrefix(joinLines(t, s.stranger.Must(t,
		"dfs init --config twin --allow-tmpfs --no-start --advertise "+s.box1.Address, ""))[0], "dfs join ")
	s.stranger.fails(t, "dfs join --allow-tmpfs --config t "+foreign, "another cluster")
	s.box2.fails(t, "dfs join "+foreign, "another cluster")
	s.stranger.fails(t, "dfs login --config t "+token[:len(token)-9], "cut short")
	s.stranger.fails(t, "dfs login --config t </dev/null", "no token given")
	s.stranger.fails(t, "dfs join --allow-tmpfs --config t "+token, "use it with dfs login")
	s.stranger.fails(t, "dfs login --config t "+foreign, "use it with dfs join")
	s.box1.fails(t, "dfs login "+token, "act as admin")
	s.desk.fails(t, "dfs login "+token, "--force")
	s.stranger.Must(t, "dfs login --config t "+token[:40]+" '"+token[40:80]+"\n"+token[80:]+" '", "Logged in")
	s.stranger.fails(t, "echo "+token+" | dfs login --config u -", "used")
	s.stranger.fails(t, "sleep 1; dfs login --config u "+expiring, "expired")
	s.stranger.fails(t, "dfs login --config t --force "+expiring, "expired")
	s.stranger.Must(t, "dfs status --config t", "healthy")
}

// A certificate from the future is what a machine sees whose clock is behind.
func (s *site) dates(t *testing.T) {
	dir := t.TempDir()
	s.box1.Must(t, "cp -a /etc/dfs/. "+dir, "")
	credentials := filepath.Join(dir, "credentials")
	ca, err := pki.LoadCA(credentials)
	expect.NoError(t, err)
	admin, err := enrol.Open(credentials)
	expect.NoError(t, err)
	for want, years := range map[string]int{"expired": -5, "clock": 2} {
		m := admin.Material()
		m.Certificate, err = ca.Issue(admin.Identity(), m.Key.Public(), pki.IssueOptions{Now: time.Now().AddDate(years, 0, 0)})
		expect.NoError(t, err)
		expect.NoError(t, admin.Replace(m))
		s.desk.fails(t, "dfs read --wait 1s --config "+dir+" /diary", want)
	}
}

func (s *site) files(t *testing.T) {
	const sums = "cat /etc/dfs/dfs.yaml /etc/dfs/credentials/*.pem | cksum"
	before := s.box1.Must(t, sums, "")
	s.box1.fails(t, "dfs init", "already holds the configuration of node box1, and nothing was changed")
	s.box1.fails(t, "dfs init --config second --listen :7480 --data /var/lib/dfs/node", "in use by node box1")
	s.box1.fails(t, "dfs init --config second", "address already in use")
	s.box1.Must(t, sums, "^"+before)
	s.box2.Must(t, s.joinLine, "(?s)token was not used.*node box2 votes")
	s.box1.fails(t, "setpriv --reuid 1000 dfs status", "sudo")

	s.box1.Must(t, `cp -a /etc/dfs copy && sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' copy/dfs.yaml && dfs status --config copy`, "healthy")
	s.box1.Must(t, "dfs config print --config copy --keep-log 1G", "(?s)id: box1\n.*checkpoint: 256M\n  keep-log: 1G\n")
	s.box1.fails(t, "chmod 644 copy/credentials/admin/key.pem && dfs status --config copy", "chmod 600")
	s.box1.fails(t, "echo '  heartbeat-timeout: 1h' >> copy/dfs.yaml && dfs server --config copy", "heartbeat-timeout in line 8")
	s.box1.fails(t, "echo 'colour: red' >> copy/dfs.yaml && dfs status --config copy", `line 9: unknown key "colour"`)
}

func (s *site) besidePlain(t *testing.T) {
	s.box1.Must(t, "DFS_CONFIG=/etc/dfs dfs dev --nodes 1 --background --data /var/lib/dev /mnt/dfs && echo plain > /mnt/dfs/f && "+
		"dfs dev stop --data /var/lib/dev", "dfs is ready")
	const at = "127.0.0.1:7480"
	s.box1.Must(t, "dfs server --id p --data /var/lib/p --listen "+at+" --bootstrap p="+at+" & "+
		"dfs node ls "+at+" && ! dfs node ls --wait 1s --config /etc/dfs "+at+"; code=$?; kill $!; wait; exit $code", `(?s)\np +`+at+`.*TLS`)
}

func (s *site) revocation(t *testing.T) {
	s.desk.Must(t, "dfs umount /mnt/dfs", "")
	s.box2.Must(t, "dfs cert revoke mount@desk", "")
	s.desk.Await(t, "dfs read --wait 1s -c "+s.box1.Address+" /diary", "revoked")
	s.desk.Must(t, "dfs login --force "+s.box1.token(t, "--role mount")+" && dfs read /diary && ls /etc/dfs", "(?s)"+secret+".*credentials.old-1")
}
