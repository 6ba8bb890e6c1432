package shares

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/pkg/sftp"
)

// sftpClient returns a client that sends no other request between its writes.
func (s *share) sftpClient(t *testing.T) *sftp.Client {
	ssh := exec.CommandContext(t.Context(), "ssh", s.sshArgs("-s", "localhost", "sftp")...)
	requests, err := ssh.StdinPipe()
	must(t, err)
	replies, err := ssh.StdoutPipe()
	must(t, err)
	must(t, ssh.Start())
	t.Cleanup(func() { _ = ssh.Wait() })
	client, err := sftp.NewClientPipe(replies, requests)
	must(t, err)
	return client
}

func (s *share) testTwoHandles(t *testing.T) {
	client := s.sftpClient(t)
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

// testRequestsFollowWrites sends each request while writes are in flight and gathered.
func (s *share) testRequestsFollowWrites(t *testing.T) {
	client, text := s.sftpClient(t), read(t, large(t))[:3<<20+123]
	for name, check := range map[string]func(f *sftp.File){
		"stat": func(f *sftp.File) {
			info, err := client.Stat(f.Name())
			must(t, err)
			equal(t, info.Size(), int64(len(text)))
		},
		"read": func(f *sftp.File) {
			const off = 3<<20 - 123
			got, err := io.ReadAll(io.NewSectionReader(f, off, 1000))
			must(t, err)
			equal(t, string(got), text[off:])
		},
		"truncate": func(f *sftp.File) {
			must(t, client.Truncate(f.Name(), 5))
			must(t, f.Sync())
			equal(t, read(t, s.path(f.Name())), text[:5])
		},
		"rename": func(f *sftp.File) {
			must(t, client.Rename(f.Name(), "after-rename"))
			equal(t, read(t, s.path("after-rename")), text)
		},
	} {
		f, err := client.Create("before-" + name)
		must(t, err)
		_, err = f.Write([]byte(text))
		must(t, err)
		check(f)
		must(t, f.Close())
	}
}

// testLateFailure needs a share whose quota is a little too small for text.
func (s *share) testLateFailure(t *testing.T, text string) {
	f, err := s.sftpClient(t).Create("late")
	must(t, err)
	_, _ = f.Write([]byte(text)) // it may end before the failure is known
	for _, err := range []error{f.Sync(), f.Truncate(int64(len(text))), f.Close()} {
		has(t, fmt.Sprint(err), "quota exceeded")
	}
	equal(t, strings.HasPrefix(text[:len(text)-1], read(t, s.path("late"))), true)
}
