package shares

import (
	"os/exec"
	"testing"

	"github.com/pkg/sftp"
)

// testTwoHandles uses a client that sends no other request between its writes.
func (s *share) testTwoHandles(t *testing.T) {
	ssh := exec.CommandContext(t.Context(), "ssh", s.sshArgs("-s", "localhost", "sftp")...)
	requests, err := ssh.StdinPipe()
	must(t, err)
	replies, err := ssh.StdoutPipe()
	must(t, err)
	must(t, ssh.Start())
	t.Cleanup(func() { _ = ssh.Wait() })
	client, err := sftp.NewClientPipe(replies, requests)
	must(t, err)
	first, err := client.Create("twice")
	must(t, err)
	second, err := client.Create("twice")
	must(t, err)
	writeAtStart := func(f *sftp.File, text string) {
		_, err := f.WriteAt([]byte(text), 0)
		must(t, err)
	}
	writeAtStart(first, "old")
	writeAtStart(second, "new")
	writeAtStart(second, "N")
	must(t, first.Close())
	must(t, second.Close())
	equal(t, read(t, s.path("twice")), "New")
}
