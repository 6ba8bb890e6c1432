package recipes

import (
	"testing"

	"dfs/internal/base/lineage"
	"dfs/tests/harness"
)

// libnfs is the programs of libnfs-utils, with one version of the protocol.
type libnfs struct {
	export, version string
	uploadMax       int64
}

func (c libnfs) url(name string) string {
	return "nfs://127.0.0.1" + c.export + "/" + name + "?version=" + c.version
}

func (c libnfs) read(name string) (string, error) { return run("", "nfs-cat", c.url(name)) }

func (c libnfs) list() (string, error) { return run("", "nfs-ls", c.url("")) }

func (c libnfs) upload(local, name string) error {
	_, err := run("", "nfs-cp", local, c.url(name))
	return err
}

func (s site) testNFS(t *testing.T) {
	example(t, "/etc/ganesha/ganesha.conf")
	cover(t, "/var/lib/nfs")
	mkdir(t, "/run/rpcbind")
	serve(t, "111", "rpcbind", "-f")
	server := serve(t, "2049", "ganesha.nfsd", "-F", "-L", "STDERR", "-p", "/run/ganesha.pid")
	if p := new(lineage.Table).Of(uint32(server.PID()), 0); !p.IsNFSServer() {
		t.Errorf("a mount does not recognise the program %q, so its changes of names are not durable", p.Program.Name)
	}
	// Over version 4, nfs-cp of libnfs 4.0 cannot upload a file above 4 KiB, whatever the file system.
	for _, c := range []libnfs{{mountPoint + "/shared", "3", largeFile}, {"/shared", "4", 3000}} {
		t.Run("v"+c.version, func(t *testing.T) {
			write(t, s.path("ready"), "ready")
			harness.Eventually(t, patience, "the end of the grace period", func() bool {
				_, err := c.read("ready")
				return err == nil
			})
			t.Run("reads at once", func(t *testing.T) { s.readsAtOnce(t, c) })
			t.Run("links", func(t *testing.T) { s.confines(t, c) })
			t.Run("failover", func(t *testing.T) { s.uploadsThroughFailover(t, c, "by-nfs"+c.version, c.uploadMax) })
		})
	}
}
