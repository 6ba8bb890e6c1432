package command

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hugelgupf/p9/p9"
	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// The user for whom sudo has started a program, and another user of the machine.
const sudoer, neighbour = 4321, 4322

func runAs(t *testing.T, uid int, args ...string) result {
	t.Helper()
	id := fmt.Sprint(uid)
	return run(t, "", nil, "setpriv", append([]string{"--reuid", id, "--regid", id, "--clear-groups", harness.Binary(t)}, args...)...)
}

// dialAs connects with a socket of that user.
func dialAs(t *testing.T, uid int, addr string) net.Conn {
	t.Helper()
	dialed := make(chan net.Conn)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		_ = unix.Setfsuid(uid)
		conn, _ := net.Dial("tcp", addr)
		dialed <- conn
	}()
	conn := <-dialed
	if conn == nil {
		t.Fatal("cannot connect to " + addr)
	}
	t.Cleanup(func() { _ = conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	return conn
}

func attaches9P(t *testing.T, uid int, addr string) bool {
	client, err := p9.NewClient(dialAs(t, uid, addr))
	if err == nil {
		_, err = client.Attach("")
	}
	return err == nil
}

func TestOtherUsersNeedAFlag(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE, machine.Program("setpriv"))
	t.Setenv("SUDO_UID", fmt.Sprint(sudoer))
	for _, flags := range [][]string{nil, {"--insecure-listen"}} {
		dir, isOpen := t.TempDir(), flags != nil
		t.Cleanup(func() { run(t, "", nil, harness.Binary(t), "dev", "stop", "--data", dir+"/data") })
		dev := run(t, "", nil, harness.Binary(t), append([]string{"dev", "--background", "--nodes", "1", "--data", dir + "/data", dir + "/mnt"}, flags...)...)
		want(t, "dev", dev, 0, "dfs is ready")
		field := func(name string) string {
			_, rest, _ := strings.Cut(dev.out, "  "+name+"  ")
			return strings.Fields(rest)[0]
		}
		node, console := field("cluster"), strings.Trim(strings.TrimPrefix(field("console"), "http://"), "/")
		must(t, os.WriteFile(dir+"/mnt/hello", []byte("words"), 0o644))

		want(t, "the user of sudo", runAs(t, sudoer, "read", node, "/hello"), 0, "words")
		if other := runAs(t, neighbour, "read", "--wait", "10s", node, "/hello"); isOpen {
			want(t, "another user", other, 0, "words")
		} else {
			want(t, "another user", other, 1, "only the user who started it.*--insecure-listen")
		}

		share, log := harness.FreeAddress(t), dir+"/9p.log"
		p := harness.StartProcess(t, log, harness.Binary(t), append([]string{"serve", "9p", "--as-root", "-c", node, "--listen", share, "/"}, flags...)...)
		harness.Eventually(t, time.Minute, "the share", func() bool { return strings.Contains(harness.Tail(log, 5), "serving") })
		for uid, isAdmitted := range map[int]bool{0: true, sudoer: true, neighbour: isOpen} {
			if attaches9P(t, uid, share) != isAdmitted {
				t.Errorf("with %v, 9P admits user %d: %t", flags, uid, !isAdmitted)
			}
			conn, reply := dialAs(t, uid, console), make([]byte, 12)
			expect.Value(fmt.Fprintf(conn, "GET /metrics HTTP/1.1\r\nHost: %s\r\n\r\n", console))
			_, _ = conn.Read(reply)
			if (string(reply) == "HTTP/1.1 200") != isAdmitted {
				t.Errorf("with %v, the console tells user %d: %q", flags, uid, reply)
			}
		}
		p.Stop()
	}
}

func TestShareNeedsAPathAndAFlagForRoot(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Root, machine.Program("ssh-keygen"))
	s := startSecureSite(t)
	want(t, "ssh-keygen", run(t, "", nil, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", s.path("key")), 0, "")
	must(t, os.WriteFile(s.path("users"), []byte("me:$2y$05$"+strings.Repeat("a", 53)+"\n"), 0o600))
	token := s.on("a", "token", "create", "--role", "client", "--uid", "0", "--subtree", "/photos")
	want(t, "login", s.on("root", "login", token.out), 0, "")
	for _, protocol := range []string{"9p", "webdav --htpasswd " + s.path("users"), "sftp --authorized-keys " + s.path("key.pub")} {
		// A share that is not refused ends at this address.
		serve := "serve " + protocol + " --listen unix:" + s.path("missing/socket")
		want(t, protocol, s.on("a", strings.Fields(serve+" --as-root")...), 2, "name the directory to share")
		want(t, protocol, s.on("a", strings.Fields(serve+" /")...), 2, "would act as root.*--as-root")
		want(t, protocol, s.on("root", strings.Fields(serve)...), 2, "would act as root.*--as-root")
		want(t, protocol, s.on("a", strings.Fields(serve+" --as-root /")...), 1, "missing/socket")
	}
}

// TestSecretsLeaveTheCommandLine has the commands wait for a node that never answers.
func TestSecretsLeaveTheCommandLine(t *testing.T) {
	tier.Long(t)
	s := startSecureSite(t)
	token := strings.TrimSpace(s.token("node"))
	s.node.Signal(unix.SIGSTOP)
	for secret, args := range map[string][]string{
		token:      {"join", "--config", s.path("b"), "--no-start", "--id", "b", "--listen", harness.FreeAddress(t), token},
		token[:60]: {"token", "rm", "--config", s.path("a"), token},
		"PASSWORD": {"notify", "add", "--config", s.path("a"), "ntfy+http://:PASSWORD@127.0.0.1/topic"},
	} {
		command := exec.Command(harness.Binary(t), args...)
		must(t, command.Start())
		harness.Eventually(t, 5*time.Second, "dfs "+args[0]+" to hide its secret", func() bool {
			shown := expect.ReadFile(t, fmt.Sprintf("/proc/%d/cmdline", command.Process.Pid))
			return strings.Contains(shown, args[0]) && !strings.Contains(shown, secret)
		})
		_ = command.Process.Kill()
		_ = command.Wait()
	}
}
