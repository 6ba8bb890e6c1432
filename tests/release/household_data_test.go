package release

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"dfs/tests/harness"
)

// The directories of a site's share, and the file of its certificate.
const (
	shareConfig      = "share"
	shareState       = "share-state"
	shareCertificate = shareState + "/webdav_certificate.pem"
)

// hostKeyFiles has the file of the share's host key for each algorithm.
var hostKeyFiles = map[string]string{
	ssh.KeyAlgoED25519:   shareState + "/sftp_host_key",
	ssh.KeyAlgoECDSA256:  shareState + "/sftp_host_key_ecdsa",
	ssh.KeyAlgoRSASHA256: shareState + "/sftp_host_key_rsa",
}

// homeFiles has the size of each file that anna has uploaded.
var homeFiles = map[string]int{"/anna/photo": 600_000, "/shared/list": 100}

const setProperty = `<propertyupdate xmlns="DAV:">
	<set><prop><colour xmlns="urn:test">green</colour></prop></set>
</propertyupdate>`

// bensKey is the same in each run.
func bensKey(t *testing.T) ssh.Signer {
	t.Helper()
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(pattern("ben", ed25519.SeedSize)))
	must(t, err)
	return key
}

// share is a running dfs serve accounts, with the keys that its clients expect.
type share struct {
	t            *testing.T
	sftp, webdav string
	hostKeys     map[string]ssh.PublicKey // by algorithm
	certificate  *x509.Certificate
	cookie       string // of a browser's login; without it, requests have anna's password
}

func (s *site) startShare() *share {
	s.t.Helper()
	sh := &share{t: s.t, sftp: harness.FreeAddress(s.t), webdav: harness.FreeAddress(s.t)}
	s.start("serve", "accounts", "--config", s.path(shareConfig), "--state", s.path(shareState),
		"--sftp-listen", sh.sftp, "--webdav-listen", sh.webdav)
	for _, address := range []string{sh.sftp, sh.webdav} {
		harness.Eventually(s.t, time.Minute, "the share to listen at "+address, func() bool {
			conn, err := net.Dial("tcp", address)
			return err == nil && conn.Close() == nil
		})
	}
	return sh
}

// shareKeys reads the public parts of the share's state.
func (s *site) shareKeys() (hostKeys map[string]ssh.PublicKey, certificate *x509.Certificate) {
	s.t.Helper()
	hostKeys = map[string]ssh.PublicKey{}
	for algorithm, file := range hostKeyFiles {
		key, err := ssh.ParsePrivateKey(s.read(file))
		must(s.t, err)
		hostKeys[algorithm] = key.PublicKey()
	}
	pair, err := tls.LoadX509KeyPair(s.path(shareCertificate), s.path(shareCertificate))
	must(s.t, err)
	return hostKeys, pair.Leaf
}

// logIn accepts only the expected host key of that algorithm.
func (sh *share) logIn(name string, auth ssh.AuthMethod, algorithm string) (*sftp.Client, error) {
	conn, err := ssh.Dial("tcp", sh.sftp, &ssh.ClientConfig{User: name, Auth: []ssh.AuthMethod{auth},
		HostKeyCallback: ssh.FixedHostKey(sh.hostKeys[algorithm]), HostKeyAlgorithms: []string{algorithm}})
	if err != nil {
		return nil, err
	}
	sh.t.Cleanup(func() { _ = conn.Close() }) // fails if the share has ended
	return sftp.NewClient(conn)
}

// client accepts only the expected certificate.
func (sh *share) client() *http.Client {
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	trust.RootCAs.AddCert(sh.certificate)
	return &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}, Timeout: time.Minute}
}

// request sends a request as anna, and returns the reply's body. header has names and values in turn.
func (sh *share) request(method, path string, body []byte, wantStatus int, header ...string) []byte {
	t := sh.t
	t.Helper()
	request, err := http.NewRequest(method, "https://"+sh.webdav+path, bytes.NewReader(body))
	must(t, err)
	if sh.cookie != "" {
		request.Header.Set("Cookie", sh.cookie)
	} else {
		request.SetBasicAuth("anna", password)
	}
	request.Header.Set("Depth", "0")
	for pair := range slices.Chunk(header, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	reply, err := sh.client().Do(request)
	must(t, err)
	text, err := io.ReadAll(reply.Body)
	must(t, err)
	must(t, reply.Body.Close())
	if reply.StatusCode != wantStatus {
		t.Fatalf("%s %s: %s, want %d\n%s", method, path, reply.Status, wantStatus, text)
	}
	return text
}

// addAccounts gives anna a password and a quota, and ben a key and a uid. It removes carl, who had the uid 70002.
func (s *site) addAccounts() {
	s.t.Helper()
	must(s.t, os.WriteFile(s.path("ben.pub"), ssh.MarshalAuthorizedKey(bensKey(s.t).PublicKey()), 0o644))
	s.run("user add anna --quota 1M --password-stdin")
	s.run("user add ben --uid 1000 --key ben.pub")
	s.run("user add carl --password-stdin")
	s.run("user rm carl")
}

// addShare enrols the site's share, and starts it for the first time.
func (s *site) addShare() *share {
	s.t.Helper()
	s.run("login --config " + shareConfig + " --name box " + s.run("token create --role share"))
	sh := s.startShare()
	harness.Eventually(s.t, time.Minute, "the share's keys", func() bool {
		return s.glob(hostKeyFiles[ssh.KeyAlgoED25519]) != nil && s.glob(shareCertificate) != nil
	})
	sh.hostKeys, sh.certificate = s.shareKeys()
	return sh
}

// fillHousehold makes the accounts, uploads through a share, and backs up.
func (s *site) fillHousehold(address string) {
	s.t.Helper()
	s.found(address)
	s.addAccounts()
	s.run("rm -r /home/carl") // so only the catalog remembers the uid
	sh := s.addShare()
	for path, size := range homeFiles {
		sh.request("PUT", path, pattern(path, size), http.StatusCreated)
	}
	sh.request("PROPPATCH", "/anna/photo", []byte(setProperty), http.StatusMultiStatus)
	s.processes[1].Stop()
	s.run("backup init plain")
	s.run("backup plain")
	must(s.t, os.WriteFile(s.path("plain/ballast"), make([]byte, 2<<20), 0o600)) // its random bytes would not compress
	s.end()
}

// TestOpensReleasedHousehold runs this build on the accounts, the share's state and a repository of release 0.4.
func TestOpensReleasedHousehold(t *testing.T) {
	t.Parallel()
	address := storedAddresses(t, householdSite)[0]
	s := openSite(t, harness.Release04, "household", func(s *site) { s.fillHousehold(address) })
	hostKeys, certificate := s.shareKeys() // before the share could replace them
	if certificate.NotAfter.Year() < 2200 {
		t.Errorf("the archive stops working on %v, when the share's certificate expires", certificate.NotAfter)
	}
	s.startNodes(siteNodes[0])
	s.waitHealthy()
	checkLongLived(t, s)
	checkAccounts(t, s)

	sh := s.startShare()
	sh.hostKeys, sh.certificate = hostKeys, certificate
	checkSFTP(t, sh)
	checkWebDAV(t, sh)
	s.processes[1].Stop()

	s.run("backup verify plain")
	for path, size := range homeFiles {
		s.checkExtract("plain", "/home"+path, pattern(path, size))
	}
	s.runAll("backup plain", "backup prune --keep 1 plain", "backup verify plain", "fsck", "compare")
}

// checkAccounts adds an account, which must not get the uid of the removed one.
func checkAccounts(t *testing.T, s *site) {
	t.Helper()
	type user struct {
		Name  string
		UID   int
		Quota struct {
			LimitBytes int `json:"limit_bytes"`
		}
	}
	s.run("user add dora --key " + keyFile(t))
	want := []user{{Name: "anna", UID: 70001}, {Name: "ben", UID: 1000}, {Name: "dora", UID: 70003}}
	want[0].Quota.LimitBytes = 1 << 20
	if got := query[[]user](s, "user ls"); !slices.Equal(got, want) {
		t.Errorf("the accounts are %+v, want %+v", got, want)
	}
}

func checkSFTP(t *testing.T, sh *share) {
	t.Helper()
	anna, err := sh.logIn("anna", ssh.Password(password), ssh.KeyAlgoED25519)
	must(t, err)
	checkDownload(t, anna, "/anna/photo")
	checkHomeQuota(t, anna)
	for algorithm := range hostKeyFiles {
		ben, err := sh.logIn("ben", ssh.PublicKeys(bensKey(t)), algorithm)
		must(t, err)
		checkDownload(t, ben, "/shared/list")
		if _, err := ben.Open("/anna/photo"); !os.IsPermission(err) {
			t.Errorf("ben opens anna's file: %v", err)
		}
	}
	for name, text := range map[string]string{"anna": "wrong " + password, "carl": password} {
		_, err := sh.logIn(name, ssh.Password(text), ssh.KeyAlgoED25519)
		if err == nil || !strings.Contains(err.Error(), "unable to authenticate") {
			t.Errorf("%s logs in with %q: %v", name, text, err)
		}
	}
}

// checkHomeQuota uploads a file that would fit into an empty home.
func checkHomeQuota(t *testing.T, anna *sftp.Client) {
	t.Helper()
	const path = "/anna/second"
	file, err := anna.Create(path)
	must(t, err)
	_, err = file.Write(pattern(path, homeFiles["/anna/photo"]))
	if err = errors.Join(err, file.Close()); err == nil || !strings.Contains(err.Error(), "quota") {
		t.Errorf("an upload beyond the quota: %v", err)
	}
	must(t, anna.Remove(path))
}

func checkDownload(t *testing.T, client *sftp.Client, path string) {
	t.Helper()
	file, err := client.Open(path)
	must(t, err)
	got, err := io.ReadAll(file)
	must(t, err)
	must(t, file.Close())
	if !bytes.Equal(got, pattern(path, homeFiles[path])) {
		t.Errorf("%s has other contents over SFTP: %d bytes (%s)", path, len(got), digest(got))
	}
}

func checkWebDAV(t *testing.T, sh *share) {
	t.Helper()
	const path = "/anna/photo"
	photo := pattern(path, homeFiles[path])
	if got := sh.request("GET", path, nil, http.StatusOK); !bytes.Equal(got, photo) {
		t.Errorf("%s has other contents over WebDAV: %d bytes (%s)", path, len(got), digest(got))
	}
	if got := sh.request("PROPFIND", path, nil, http.StatusMultiStatus); !bytes.Contains(got, []byte(">green<")) {
		t.Errorf("the stored property is lost:\n%s", got)
	}
	sh.request("PUT", "/anna/note", []byte("fits"), http.StatusCreated)
}
