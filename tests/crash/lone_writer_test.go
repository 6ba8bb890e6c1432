package crash

import (
	"bytes"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// A program syncs each write, so the mount's only worker waits for each commit itself. Then all nodes stand still.
func TestALoneWriterHoldsUpNobody(t *testing.T) {
	const blockBytes, blocksBeforeStop = 4096, 100
	c := startCluster(t)
	m := c.Mount()
	expect.NoError(t, os.WriteFile(m.Path("note"), []byte("note"), 0o644))
	expect.NoError(t, os.WriteFile(m.Path("journal"), nil, 0o644))
	size := func() int64 { return expect.Value(os.Stat(m.Path("journal"))).Size() }

	writer := exec.Command("dd", "if=/dev/urandom", "of="+m.Path("journal"), "bs=4096", "count=100000", "oflag=dsync")
	expect.NoError(t, writer.Start())
	defer func() { _ = writer.Process.Kill() }()
	ended := beside(writer.Wait)
	harness.Eventually(t, time.Minute, "the first commits", func() bool { return size() > blocksBeforeStop*blockBytes })
	signalNodes := func(signal syscall.Signal) {
		for _, n := range c.Nodes {
			n.Process().Signal(signal)
		}
	}
	signalNodes(syscall.SIGSTOP)
	defer signalNodes(syscall.SIGCONT)

	reader := beside(func() error {
		_, err := os.ReadFile(m.Path("note"))
		return err
	})
	expect.NoError(t, reader.wait(t, "a read beside the stuck commit"))
	if ended.over() {
		t.Fatalf("the writer has ended without its nodes: %v", ended.err)
	}
	expect.NoError(t, writer.Process.Kill())
	_ = ended.wait(t, "the end of the killed writer") // its error is the signal

	signalNodes(syscall.SIGCONT)
	m.Sync()
	written, stored := expect.Value(os.ReadFile(m.Path("journal"))), expect.Value(os.ReadFile(c.Mount().Path("journal")))
	if !bytes.Equal(written, stored) {
		t.Errorf("another mount reads %d bytes, which differ from the %d written", len(stored), len(written))
	}
}
