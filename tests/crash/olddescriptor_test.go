package crash

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/support/tier"
)

// TestOldDescriptor: the kernel goes on to answer who has a file open in a mount whose process was killed, from its caches, until the lease is over. So the
// next mount at the same place frees what the dead one held only if there is nobody.
func TestOldDescriptor(t *testing.T) {
	tier.Long(t)
	c := startCluster(t)
	m := c.Mount("--lease", "3s")
	put := func(s string) {
		t.Helper()
		if err := os.WriteFile(m.Path("f"), []byte(s), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	ended := func() bool {
		log, err := os.ReadFile(m.Log)
		return err == nil && strings.Contains(string(log), "ended the session of the previous process")
	}
	put("old")
	m.Sync()
	f, err := os.Open(m.Path("f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	got := make([]byte, 3)
	if _, err := f.ReadAt(got, 0); err != nil {
		t.Fatal(err)
	}
	m.Kill()
	m.Start()
	put("new")
	if _, err := f.ReadAt(got, 0); err == nil {
		t.Errorf("a descriptor of the dead mount reads %q after the next one has written", got)
	}
	if ended() {
		t.Error("the dead mount's session was ended though a file was open there")
	}
	_ = f.Close()
	for try := 0; try < 3 && !ended(); try++ { // it has to run out, too, if another mount of this machine takes the connection's number just then
		put("newer")
		m.Kill()
		m.Start()
	}
	if !ended() {
		t.Error("the dead mount's session was left to run out though nobody used the mount")
	}
}
