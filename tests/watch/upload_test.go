package watch

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"dfs/host/household"
	"dfs/internal/auth/account"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// uploadBytes is so large that the share has written some of a file when it has received half.
const uploadBytes = 12 << 20

// trashedFiles is what a replaced file leaves in the trash: itself, and its description.
const trashedFiles = 2

// uploadSite is a household whose programs watch one user's folder, on a mount with the option notify.
type uploadSite struct {
	user        harness.User
	share       *harness.Share
	transport   *http.Transport
	home        string // on the mount
	inotifywait *lineSource
	syncthing   *syncthing
}

func TestUploads(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Program("inotifywait"), machine.Program("syncthing"))
	c := harness.Start(t, harness.Options{TLS: true, Pool: &harness.Pool{}})
	s := &uploadSite{user: c.AddUser(t, "anna", "correct horse battery")}
	s.share = c.Share(t)
	certificate, err := os.ReadFile(filepath.Join(s.share.State, household.SelfSignedCertificate))
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	s.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(s.transport.CloseIdleConnections)
	s.home = c.Mount("-o", "notify").Path(account.Home(s.user.Name))
	s.syncthing = startSyncthing(t, s.home)
	s.inotifywait = startLineSource(t, "Watches established", "inotifywait", "--monitor", "--recursive",
		"--event", "create,modify,attrib,close_write,move,delete", "--format", "%e %f", s.home)

	t.Run("new", func(t *testing.T) { s.testPut(t, 0) })
	t.Run("replacing", func(t *testing.T) { s.testPut(t, trashedFiles) })
	t.Run("aborted", s.testAbortedPut)
	t.Run("in parts", s.testParts)
	t.Run("SFTP", s.testSFTP)
	t.Run("pooled", func(t *testing.T) {
		c.WaitPooled(uploadBytes)
		s.expectSilence(t)
	})
	t.Run("roles", func(t *testing.T) { checkWatchRoles(t, c) })
	c.CheckNoErrorLogged()
}

func uploadContent() []byte {
	content := make([]byte, uploadBytes)
	_, _ = rand.Read(content) // it never fails
	return content
}

// send makes a request for a name in the user's folder.
func (s *uploadSite) send(t *testing.T, method, target string, body io.Reader) error {
	r, err := http.NewRequestWithContext(t.Context(), method, "https://"+path.Join(s.share.WebDAV, s.user.Name, target), body)
	if err != nil {
		return err
	}
	r.SetBasicAuth(s.user.Name, s.user.Password)
	reply, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if reply.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, target, reply.Status, text)
	}
	return err
}

// fileEventsUntil returns inotifywait's next lines, without those about directories.
func (s *uploadSite) fileEventsUntil(t *testing.T, text string) []string {
	t.Helper()
	return slices.DeleteFunc(s.inotifywait.until(t, text), func(e string) bool { return strings.Contains(e, "ISDIR") })
}

// settle returns what the two programs have reported about files. It waits until both have seen a new directory of the
// share, which follows the share's earlier changes.
func (s *uploadSite) settle(t *testing.T) (events, indexed []string) {
	t.Helper()
	marker := rand.Text()
	must(t, s.send(t, "MKCOL", marker, nil))
	events = s.fileEventsUntil(t, marker)
	return events, s.syncthing.filesUntil(t, marker)
}

func (s *uploadSite) expectSilence(t *testing.T) {
	t.Helper()
	if events, indexed := s.settle(t); len(events)+len(indexed) > 0 {
		t.Errorf("inotifywait reports %q and Syncthing %q, want nothing", events, indexed)
	}
}

func (s *uploadSite) expectContent(t *testing.T, name string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(filepath.Join(s.home, name))
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Errorf("the %d bytes of %s are not the %d uploaded ones", len(got), name, len(want))
	}
}

// expectArrival checks that both programs notice a file once, and that it is whole at its first event.
// trashed is the number of new files that Syncthing must also notice in the trash.
func (s *uploadSite) expectArrival(t *testing.T, name string, content []byte, trashed int) {
	t.Helper()
	isInTrash := func(report string) bool { return trashed > 0 && strings.Contains(report, "dfs-app-") }
	events := s.fileEventsUntil(t, name)
	s.expectContent(t, name, content)
	events = slices.DeleteFunc(append(events, s.fileEventsUntil(t, "CLOSE_WRITE")...), isInTrash)
	if want := []string{"CREATE " + name, "CLOSE_WRITE,CLOSE " + name}; !slices.Equal(events, want) {
		t.Errorf("inotifywait reports %q, want %q", events, want)
	}
	indexed := s.syncthing.filesUntil(t, name)
	harness.Eventually(t, patience, "Syncthing to notice the trash", func() bool {
		if len(indexed) < 1+trashed {
			_, later := s.settle(t)
			indexed = append(indexed, later...)
		}
		return len(indexed) >= 1+trashed
	})
	if len(indexed) != 1+trashed || len(slices.DeleteFunc(slices.Clone(indexed), isInTrash)) != 1 {
		t.Errorf("Syncthing reports %q, want only %s and %d files in the trash", indexed, name, trashed)
	}
	if !s.syncthing.hasIndexed(t, name, content) {
		t.Errorf("Syncthing has another size or hash for %s", name)
	}
}

// beginPut sends the start of a file, and stalls for as long as the two programs need to notice a change.
func (s *uploadSite) beginPut(t *testing.T, name string, start []byte) (*io.PipeWriter, <-chan error) {
	t.Helper()
	body, rest := io.Pipe()
	t.Cleanup(func() { _ = rest.CloseWithError(errors.New("the test is over")) })
	result := make(chan error, 1)
	go func() { result <- s.send(t, http.MethodPut, name, body) }()
	_, err := rest.Write(start)
	must(t, err)
	s.expectSilence(t) // also of the previous upload, which must not be noticed again
	return rest, result
}

func (s *uploadSite) testPut(t *testing.T, trashed int) {
	content := uploadContent()
	rest, result := s.beginPut(t, "scan.pdf", content[:uploadBytes/2])
	_, err := rest.Write(content[uploadBytes/2:])
	must(t, errors.Join(err, rest.Close(), <-result))
	s.expectArrival(t, "scan.pdf", content, trashed)
}

func (s *uploadSite) testAbortedPut(t *testing.T) {
	rest, result := s.beginPut(t, "aborted.pdf", uploadContent()[:uploadBytes/2])
	must(t, rest.CloseWithError(errors.New("the user gives up")))
	if <-result == nil {
		t.Error("the aborted PUT has succeeded")
	}
	s.expectSilence(t)
}

// testParts makes the requests of the share's page.
func (s *uploadSite) testParts(t *testing.T) {
	const half = uploadBytes / 2
	content := uploadContent()
	post := func(step, parameter string, value int, body []byte) {
		target := fmt.Sprintf("film.mp4?%s=%032d&%s=%d", step, 1, parameter, value)
		must(t, s.send(t, http.MethodPost, target, bytes.NewReader(body)))
	}
	post("begin", "size", uploadBytes, nil)
	post("part", "at", 0, content[:half])
	s.expectSilence(t)
	post("part", "at", half, content[half:])
	post("finish", "size", uploadBytes, nil)
	s.expectArrival(t, "film.mp4", content, 0)
	s.expectSilence(t)
}

func (s *uploadSite) dialSFTP(t *testing.T) *sftp.Client {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(s.share.State, "sftp_host_key"))
	must(t, err)
	host, err := ssh.ParsePrivateKey(text)
	must(t, err)
	conn, err := ssh.Dial("tcp", s.share.SFTP, &ssh.ClientConfig{User: s.user.Name,
		Auth:            []ssh.AuthMethod{ssh.Password(s.user.Password)},
		HostKeyCallback: ssh.FixedHostKey(host.PublicKey()), HostKeyAlgorithms: []string{host.PublicKey().Type()}})
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	client, err := sftp.NewClient(conn)
	must(t, err)
	return client
}

// testSFTP expects less than the others: SFTP writes in place, so only CLOSE_WRITE says that the file is whole.
func (s *uploadSite) testSFTP(t *testing.T) {
	const name = "photo.raw"
	content := uploadContent()
	f, err := s.dialSFTP(t).Create(path.Join("/", s.user.Name, name))
	must(t, err)
	_, err = f.Write(content[:uploadBytes/2])
	must(t, err)
	events, _ := s.settle(t)
	_, err = f.Write(content[uploadBytes/2:])
	must(t, errors.Join(err, f.Close()))
	events = append(events, s.fileEventsUntil(t, "CLOSE_WRITE")...)
	s.expectContent(t, name, content)
	harness.Eventually(t, patience, "Syncthing to index the whole file", func() bool {
		return s.syncthing.hasIndexed(t, name, content)
	})
	later, _ := s.settle(t)
	events = append(slices.Compact(events), later...)
	if want := []string{"CREATE " + name, "MODIFY " + name, "CLOSE_WRITE,CLOSE " + name}; !slices.Equal(events, want) {
		t.Errorf("inotifywait reports %q, want %q", events, want)
	}
}
