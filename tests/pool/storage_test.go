package pool

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/client/config"
	"dfs/internal/net/transport"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestStorageNodeWithTLS(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Nodes: 2, NoPool: true})
	first, second := s.AddStorage("s1", s.NewDisk(64*mib)), s.AddStorage("s2")
	second.AddDisk(s.NewDisk(64 * mib))
	s.Run("pool", "enable", "--copies", "2")
	s.writePooled("film", 4*mib)
	s.checkConfined(first, second)

	s.Says(t, "", "cert", "rotate-ca")
	s.verify("through a mount that trusts only the new CA")
	s.checkRevocation(first)

	token := strings.TrimSpace(s.Run("token", "create", "--role", "storage"))
	join := []string{"join", token, "--config", filepath.Join(s.Dir, "new"),
		"--listen", harness.FreeAddress(t), "--no-start"}
	s.Refuses(t, "dfs join", "login", token, "--config", join[3])
	s.Refuses(t, "taken by a member", append(join, "--id", "a", "--replace")...)
	s.Refuses(t, "taken by a storage node", append(join, "--id", "s1")...)
	s.Refuses(t, "still runs", append(join, "--id", "s1", "--replace")...)
	s.Refuses(t, "would hold the data", append(join, "--disk", s.Dir)...)
	s.Refuses(t, "does not exist", append(join, "--disk", filepath.Join(s.Dir, "absent"))...)

	second.Kill()
	s.kill(first)
	s.WaitDiskState(second.Disks[0], report.Offline)
	s.reinstall(first)
	first.JoinStorage(append(first.DiskFlags(), "--replace")...)
	first.Start()
	s.WaitDisks(first)
	s.verify("from the reinstalled node")
	second.JoinStorage("--force", "--replace") // as after the expiry of its certificate
	second.Start()
	s.WaitDisks(second)

	s.Refuses(t, "holds pool data", "node", "remove", first.ID)
	s.Nodes[0].AddDisk(s.NewDisk(64 * mib))
	s.Says(t, "removed", "node", "remove", first.ID)
	harness.Eventually(t, patience, "the revocation of the removed node", func() bool {
		out, _ := s.TryBoth("disk", "ls", "--config", first.Config)
		return strings.Contains(out, "revoked")
	})
	first.Kill()
	if nodes := s.PoolStatus().Nodes; len(nodes) != 2 {
		t.Errorf("after the removal, the pool has %+v", nodes)
	}
	second.Kill()
	s.verify("from the disk that took the removed node's data")
}

// checkConfined checks what the machine of a storage node has and may do.
func (s *site) checkConfined(n, other *harness.Node) {
	for _, path := range []string{n.Config + "/credentials/ca-key.pem", n.Config + "/credentials/admin", n.Data + "/blocks"} {
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			s.t.Errorf("%s: %v", path, err)
		}
	}
	own := "--config=" + n.Config
	s.Says(s.t, "s1.*s2", "disk", "ls", own)
	s.Says(s.t, "disk:\n +- "+n.Disks[0].Dir, "config", "print", own)
	s.Refuses(s.t, "does not allow", "ls", "/", own)
	s.Refuses(s.t, "does not allow", "disk", "forget", s.id(other.Disks[0]), own)
	s.Refuses(s.t, "does not allow", "disk", "add", "--node", other.ID, s.NewDisk(0).Dir, own)
	s.Refuses(s.t, "no access to files", "mount", s.NewDisk(0).Dir, own)
	s.Refuses(s.t, "not a node", "status", n.Address)
	s.Refuses(s.t, "is a storage node", "node", "add", n.ID, n.Address)
	s.Refuses(s.t, "certificate of storage", "server", own, "--storage=false", "--data", s.NewDisk(0).Dir)
	s.Says(s.t, "disk s1:.* 0 bad slots", "scrub", "--node", n.ID)
}

func (s *site) checkRevocation(n *harness.Node) {
	target, err := config.Resolve(s.Login(s.t, "laptop", "--role", "mount"), nil)
	must(s.t, err)
	connect := func() error {
		conn, err := transport.ForDisks(target.Dial)(context.Background(), n.Address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	must(s.t, connect())
	s.Run("cert", "revoke", "mount@laptop")
	revoked := func() bool { err := connect(); return err != nil && strings.Contains(err.Error(), "revoked") }
	harness.Eventually(s.t, patience, "the storage node to refuse the key", revoked)
}

func TestPlainStorageNode(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Plain: true, Nodes: 2, NoPool: true})
	old, n := s.Nodes[0], s.AddStorage("s1")
	s.Says(t, "s1 .* no +storage", "node", "ls")
	n.Disks = []*harness.Disk{s.NewDisk(64 * mib)}
	s.Says(t, "node s1 has the disk", "disk", "add", "--allow-tmpfs", n.Address, n.Disks[0].Dir)
	old.AddDisk(s.NewDisk(64 * mib))
	s.Run("pool", "enable", "--copies", "2")
	s.writePooled("film", 4*mib)
	s.mount.Unmount()
	server := []string{"server", "--listen", harness.FreeAddress(t), "--id"}
	s.Refuses(t, "--join", append(server, "s2", "--storage", "--data", s.NewDisk(0).Dir)...)
	s.Refuses(t, "of a member", append(server, "a", "--storage", "--data", old.Data)...)
	s.Refuses(t, "in use", append(server, "s1", "--storage", "--data", n.Data)...)
	s.Refuses(t, "of a storage node", append(server, "s1", "--data", n.Data)...)
	s.Refuses(t, "is a storage node", "pool", "status", "--wait", "1s", n.Address)

	// The only member that --join will name is replaced, and its disk is drained on the way.
	next := s.Add("c", "--disk", s.NewDisk(64*mib).Dir)
	s.Says(t, "node a is removed", "node", "replace", old.ID, next.ID, next.Address)
	harness.Eventually(t, patience, "the storage node to learn of the new member", func() bool {
		return strings.Contains(harness.Tail(filepath.Join(n.Data, "members"), 9), next.Address)
	})
	s.Forget(old)
	n.Kill()
	s.verify("from the new member's disk")
	web := harness.FreeAddress(t)
	n.StartWith("--storage", "--join", old.Address, "--http", web)
	s.waitPage(web+"/readyz", "ok\n")
	s.waitPage(web+"/metrics", "dfs_storage_ready 1")
	next.Kill()
	s.waitPage(web+"/readyz", "leader")
	s.waitPage(web+"/healthz", "ok\n")
}

func (s *site) waitPage(url, text string) {
	s.t.Helper()
	harness.Eventually(s.t, patience, url+" to show "+text, func() bool {
		reply, err := http.Get("http://" + url)
		if err != nil {
			return false
		}
		defer func() { _ = reply.Body.Close() }()
		body, err := io.ReadAll(reply.Body)
		return err == nil && strings.Contains(string(body), text)
	})
}
