package sftpd

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"dfs/internal/auth/account"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/fileconn"
	"dfs/share"
	"dfs/share/trash"
	"dfs/tests/support/accounttest"
)

// household has the accounts of a real node. One RSA key serves as anna's key and as the host key.
type household struct {
	*accounttest.Cluster
	accounts *share.Accounts
	key      ssh.AlgorithmSigner
	hostKey  string
}

func TestHousehold(t *testing.T) {
	t.Parallel()
	h := &household{Cluster: accounttest.Start(t, "anna", "ben"), hostKey: t.TempDir() + "/host"}
	var err error
	h.accounts, err = share.OpenAccounts(t.Context(), h.Target, time.Minute, fileconn.Privileges{}, slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(h.accounts.Close)
	h.makeKey(t)
	t.Run("relative paths begin in the home", h.testRelativePathsBeginInTheHome)
	t.Run("a missing home keeps nobody out", h.testAMissingHomeKeepsNobodyOut)
	t.Run("keyboard-interactive", h.testKeyboardInteractive)
	t.Run("dates outside the range", h.testDatesOutsideTheRange)
	t.Run("old devices", h.testOldDevices)
	t.Run("the trash is hidden", h.testTheTrashIsHidden)
}

func (h *household) makeKey(t *testing.T) {
	private, err := rsa.GenerateKey(rand.Reader, 1024)
	must(t, err)
	signer, err := ssh.NewSignerFromKey(private)
	must(t, err)
	h.key = signer.(ssh.AlgorithmSigner)
	block, err := ssh.MarshalPrivateKey(private, "")
	must(t, err)
	must(t, os.WriteFile(h.hostKey+rsaSuffix, pem.EncodeToMemory(block), 0o600))
	key := account.Key{Fingerprint: ssh.FingerprintSHA256(signer.PublicKey())}
	_, err = h.Accounts.Change(t.Context(), accountrpc.Change{Name: "anna", AddKeys: []account.Key{key}})
	must(t, err)
}

// warnings receives the lines of a share's log.
type warnings chan string

func (w warnings) Write(line []byte) (int, error) {
	w <- string(line)
	return len(line), nil
}

// runningShare is a running server.
type runningShare struct {
	address string
	log     warnings
}

func (h *household) share(t *testing.T, legacy bool) runningShare {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	s := runningShare{address: listener.Addr().String(), log: make(warnings, 100)}
	log := slog.New(slog.NewTextHandler(s.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	server, err := New(Options{Accounts: h.accounts, HostKey: h.hostKey, Legacy: legacy, Log: log})
	must(t, err)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = server.Serve(t.Context(), listener) // it ends with the test
	}()
	t.Cleanup(func() { <-stopped })
	return s
}

func (s runningShare) wantLogged(t *testing.T, text string) {
	t.Helper()
	select {
	case line := <-s.log:
		if !strings.Contains(line, text) {
			t.Errorf("%q is missing in %s", text, line)
		}
	case <-time.After(time.Minute):
		t.Errorf("the log lacks %q", text)
	}
}

// logIn uses anna's password unless config has another way.
func (s runningShare) logIn(t *testing.T, config ssh.ClientConfig) (*sftp.Client, error) {
	config.User = "Anna"
	config.HostKeyCallback = ssh.InsecureIgnoreHostKey()
	if config.Auth == nil {
		config.Auth = []ssh.AuthMethod{ssh.Password(accounttest.Password)}
	}
	conn, err := ssh.Dial("tcp", s.address, &config)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = conn.Close() })
	return sftp.NewClient(conn)
}

func wantStart(t *testing.T, client *sftp.Client, want string) {
	t.Helper()
	if dir, err := client.Getwd(); err != nil || dir != want {
		t.Errorf("the session starts in %q (%v), want %s", dir, err, want)
	}
}

func (h *household) testRelativePathsBeginInTheHome(t *testing.T) {
	s := h.share(t, false)
	client, err := s.logIn(t, ssh.ClientConfig{})
	must(t, err)
	wantStart(t, client, "/anna")
	for _, dir := range []string{"relative", "./moved", "/anna/absolute", "../shared/up"} {
		must(t, client.Mkdir(dir))
	}
	must(t, client.Rename("moved", "relative/moved"))
	must(t, client.Symlink("relative/moved", "link"))
	must(t, client.Mkdir("link/../beside"))
	h.WantNames(t, "/anna", "absolute link relative")
	h.WantNames(t, "/anna/relative", "beside moved")
	h.WantNames(t, "/shared", "up")
	if usage, err := client.StatVFS(""); err != nil || usage.TotalSpace() != 16<<20 {
		t.Errorf("df gives %+v, %v", usage, err)
	}
	if usage, err := client.StatVFS("/ben"); !errors.Is(err, os.ErrPermission) && !isDenied(err) {
		t.Errorf("df of another home gives %+v, %v", usage, err)
	}

	_, err = client.Create("/file")
	for _, err := range []error{err, client.Mkdir("/dir"), client.Rename("link", "/link")} {
		if !errors.Is(err, os.ErrPermission) {
			t.Fatalf("a change at the top gives %v", err)
		}
		s.wantLogged(t, "use /anna/ or /shared/")
	}
}

func isDenied(err error) bool {
	status, ok := errors.AsType[*sftp.StatusError](err)
	return ok && status.FxCode() == sftp.ErrSSHFxPermissionDenied
}

// OpenSSH's sftp gives up if it cannot resolve ".".
func (h *household) testAMissingHomeKeepsNobodyOut(t *testing.T) {
	must(t, h.Homes.Rename("/anna", "/gone"))
	defer func() { must(t, h.Homes.Rename("/gone", "/anna")) }()
	client, err := h.share(t, false).logIn(t, ssh.ClientConfig{})
	must(t, err)
	wantStart(t, client, "/")
}

func (h *household) testKeyboardInteractive(t *testing.T) {
	s := h.share(t, false)
	for _, password := range []string{accounttest.Password, "wrong"} {
		answer := func(_, _ string, _ []string, _ []bool) ([]string, error) { return []string{password}, nil }
		_, err := s.logIn(t, ssh.ClientConfig{Auth: []ssh.AuthMethod{ssh.KeyboardInteractive(answer)}})
		if (err == nil) != (password == accounttest.Password) {
			t.Errorf("the password %q gives %v", password, err)
		}
	}
}

func (h *household) testOldDevices(t *testing.T) {
	strict, lenient := h.share(t, false), h.share(t, true)
	withSHA1, err := ssh.NewSignerWithAlgorithms(h.key, []string{ssh.KeyAlgoRSA})
	must(t, err)
	for name, device := range map[string]ssh.ClientConfig{
		"host key":     {HostKeyAlgorithms: []string{ssh.KeyAlgoRSA}},
		"user key":     {Auth: []ssh.AuthMethod{ssh.PublicKeys(withSHA1)}},
		"key exchange": {Config: ssh.Config{KeyExchanges: []string{ssh.InsecureKeyExchangeDH1SHA1}}},
		"cipher":       {Config: ssh.Config{Ciphers: []string{ssh.InsecureCipherAES128CBC}}},
		"MAC":          {Config: ssh.Config{Ciphers: []string{ssh.CipherAES128CTR}, MACs: []string{ssh.InsecureHMACSHA196}}},
	} {
		if _, err := strict.logIn(t, device); err == nil {
			t.Fatalf("an old %s needs no flag", name)
		}
		strict.wantLogged(t, "--legacy-ssh")
		if _, err := lenient.logIn(t, device); err != nil {
			t.Errorf("an old %s is refused in spite of the flag: %v", name, err)
		}
	}
}

func (h *household) testTheTrashIsHidden(t *testing.T) {
	anna, err := h.accounts.ByPassword(t.Context(), share.Peer(""), "anna", accounttest.Password)
	must(t, err)
	client, err := h.share(t, false).logIn(t, ssh.ClientConfig{})
	must(t, err)
	for _, top := range anna.Tops() {
		accounttest.Write(t, anna.Files, top+"/trashed", top+"/deleted/file")
		bin, err := trash.For(anna, top+"/trashed")
		must(t, err)
		added, err := bin.Put(t.Context(), top+"/trashed")
		must(t, err)
		h.WantNames(t, bin.Path()+"/files", added.Key)
		must(t, client.RemoveAll(top+"/deleted"))
		entries, err := client.ReadDir(top)
		must(t, err)
		for _, entry := range entries {
			if name := top + "/" + entry.Name(); name == bin.Path() || entry.Name() == "deleted" {
				t.Errorf("%s is listed", name)
			}
		}
	}
}

func (h *household) testDatesOutsideTheRange(t *testing.T) {
	client, err := h.share(t, false).logIn(t, ssh.ClientConfig{})
	must(t, err)
	const name = "/anna/ages/file"
	must(t, client.Mkdir("/anna/ages"))
	f, err := client.Create(name)
	must(t, err)
	for seconds, want := range map[int64]int64{-1: 0, 1e9: 1e9, 1 << 31: 1 << 31, 1 << 32: 1<<32 - 1} {
		must(t, h.Homes.Chtimes(name, time.Unix(seconds, 0), time.Unix(seconds, 0)))
		infos, err := client.ReadDir("/anna/ages")
		must(t, err)
		for _, stat := range []func(string) (os.FileInfo, error){client.Stat, client.Lstat,
			func(string) (os.FileInfo, error) { return f.Stat() }} {
			info, err := stat(name)
			must(t, err)
			infos = append(infos, info)
		}
		for i, info := range infos {
			if got := info.ModTime().Unix(); got != want || info.Sys().(*sftp.FileStat).UID == 0 {
				t.Errorf("call %d turns the time %d into %+v, want %d", i, seconds, info.Sys(), want)
			}
		}
	}
	must(t, f.Close())
}
