package shares

import (
	"bufio"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"dfs/internal/base/parse"
)

func basic(password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+password))
}

// request sends "METHOD name" with headers of the form "Name: value", and checks the status.
func (s *share) request(t *testing.T, status int, line, body string, headers ...string) (string, http.Header) {
	t.Helper()
	method, name, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.addr+"/"+name, strings.NewReader(body))
	must(t, err)
	r.Close = true
	r.Header.Set("Authorization", basic(password))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	reply, err := http.DefaultClient.Do(r)
	must(t, err)
	defer func() { _ = reply.Body.Close() }()
	text, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != status {
		t.Errorf("%s %q: %s, %v, want %d: %.200s", line, headers, reply.Status, err, status, text)
	}
	return string(text), reply.Header
}

func (s *share) davRemote(t *testing.T, scheme string) string {
	obscured := strings.TrimSpace(run(t, "rclone", rcloneArgs("obscure", password)...))
	return fmt.Sprintf(":webdav,url='%s://%s',user=user,pass='%s':", scheme, s.addr, obscured)
}

func (s *site) testWebDAV(t *testing.T) {
	sh := s.serve(t, "webdav", "/webdav")
	t.Run("uploads", sh.testUploads)
	t.Run("transfers", sh.testTransfers)
	t.Run("names", sh.testNames)
	t.Run("guards", sh.testGuards)
	t.Run("locks", sh.testLocks)
	t.Run("properties", sh.testProperties)
	t.Run("quotas", s.testTransfersWithQuotas)
}

func (s *site) testOtherWebDAVClients(t *testing.T) {
	sh := s.serve(t, "webdav", "/webdav")
	t.Run("rclone", func(t *testing.T) { sh.testRclone(t, sh.davRemote(t, "http")) })
	t.Run("litmus", sh.testLitmus)
	t.Run("times", sh.testTimes)
	t.Run("davfs2", sh.testDavfsDirectly)
	t.Run("cadaver", func(t *testing.T) { sh.testCadaver(t, "http://"+sh.addr+"/", "cadaver") })
	t.Run("bare nginx", sh.testBareProxy)
	t.Run("nginx from the manual", s.testManualProxy)
	t.Run("read-only with TLS", func(t *testing.T) {
		cert, key := t.TempDir()+"/cert", t.TempDir()+"/key"
		run(t, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=share",
			"-addext", "subjectAltName=IP:"+parse.Host(sh.addr), "-out", cert, "-keyout", key)
		remote := s.serve(t, "webdav", "/webdav", "--read-only", "--tls-cert", cert, "--tls-key", key).davRemote(t, "https")
		out, err := try(t, "", "rclone", rcloneArgs("--ca-cert", cert, "deletefile", remote+"history")...)
		fails(t, out, err, "read-only")
		equal(t, run(t, "rclone", rcloneArgs("--ca-cert", cert, "cat", remote+"history")...), "now")
	})
}

// testLitmus expects the failures that docs/internals/testing.md lists.
func (s *share) testLitmus(t *testing.T) {
	for suite, want := range map[string]string{"basic": "", "copymove": "", "http": "", "props": "", "locks": "lock_shared"} {
		out, _ := try(t, "", "env", "TESTS="+suite, "litmus", "http://"+s.addr+"/", "user", password)
		has(t, out, "summary for `"+suite)
		var failed []string
		for _, m := range regexp.MustCompile(`(\w+)\.* FAIL`).FindAllStringSubmatch(out, -1) {
			failed = append(failed, m[1])
		}
		if strings.Join(failed, " ") != want || !strings.Contains(out, fmt.Sprintf(" %d failed", len(failed))) {
			t.Errorf("%s failed in %s:\n%s", failed, suite, out)
		}
	}
}

// beginPut sends all but the last byte of an upload. finish sends rest, and returns the status.
func (s *share) beginPut(t *testing.T, name, header string) (finish func(rest string) int) {
	const size = 3 << 20
	conn := s.dial(t)
	replies := bufio.NewReader(conn)
	status := func() int {
		reply, err := http.ReadResponse(replies, nil)
		must(t, err)
		must(t, reply.Body.Close())
		return reply.StatusCode
	}
	_, err := fmt.Fprintf(conn, "PUT /%s HTTP/1.1\r\nHost: share\r\nAuthorization: %s\r\nExpect: 100-continue\r\n"+
		"Content-Length: %d\r\n%s\r\n\r\n%s", name, basic(password), size+1, header, make([]byte, size))
	must(t, err)
	equal(t, status(), http.StatusContinue)
	return func(rest string) int {
		_, err := io.WriteString(conn, rest)
		must(t, err)
		must(t, conn.(*net.TCPConn).CloseWrite())
		return status()
	}
}

func (s *share) testUploads(t *testing.T) {
	s.request(t, 201, "MKCOL put", "")
	_, header := s.request(t, 201, "PUT put/file", "old")
	unchanged := "If-Match: " + header.Get("ETag")
	equal(t, s.beginPut(t, "put/file", unchanged)(""), 400)
	s.request(t, 412, "PUT put/file", "new", "If-None-Match: *")
	s.request(t, 400, "PUT put/file", "n", "Content-Range: bytes 0-0/3")
	equal(t, read(t, s.path("put/file")), "old")

	finish := s.beginPut(t, "put/file", unchanged)
	write(t, s.path("put/file"), "by the mount")
	equal(t, finish("."), 412)
	s.request(t, 412, "DELETE put/file", "", unchanged)
	equal(t, read(t, s.path("put/file")), "by the mount")

	must(t, os.Chmod(s.path("put/file"), 0o600))
	s.request(t, 201, "PUT put/file", "new")
	equal(t, run(t, "stat", "-c", "%a %s %h", s.path("put/file")), "600 3 1\n")
	must(t, os.Chmod(s.path("put/file"), 0o400))
	s.request(t, 403, "PUT put/file", "protected")
	s.request(t, 403, "PUT "+inSnapshot, "new")
	s.request(t, 405, "PUT put", "a directory")
	equal(t, run(t, "ls", "-A", s.path("put")), "file\n")
}

func (s *share) testTransfers(t *testing.T) {
	for _, dir := range []string{"from", "to"} {
		mkdir(t, s.path(dir))
		write(t, s.path(dir+"/file"), dir)
	}
	must(t, os.WriteFile(s.path("from/unreadable"), nil, 0o600))
	s.request(t, 404, "MOVE missing", "", "Destination: /to")
	s.request(t, 403, "COPY from/unreadable", "", "Destination: /to/file")
	s.request(t, 403, "COPY from", "", "Destination: /to")
	for _, source := range []string{"to/", "to/file", "up/to", "up/to/file", inSnapshot} {
		s.request(t, 403, "MOVE "+source, "", "Destination: /to")
	}
	for _, unescaped := range []string{"#1", "?", "file#"} {
		s.request(t, 400, "COPY from/file", "", "Destination: /to/"+unescaped)
	}
	s.request(t, 403, "DELETE ", "")
	equal(t, read(t, s.path("to/file")), "to")

	must(t, os.Symlink(".", s.path("to/circle")))
	s.request(t, 201, "COPY to", "", "Destination: /up/to/inner")
	equal(t, run(t, "ls", "-AF", s.path("to/inner")), "circle@\nfile\n")
	s.request(t, 204, "COPY "+inSnapshot, "", "Destination: /to")
	equal(t, read(t, s.path("to")), "then")
	left, err := filepath.Glob(s.path(".dfs-*"))
	must(t, err)
	equal(t, len(left), 0)
}

func (s *share) testNames(t *testing.T) {
	names := []string{`<img src=x>&".html`, "caf\xe9", "line\nbreak\x1b", "100% #1?", "javascript:x"}
	mkdir(t, s.path("names"))
	for _, name := range names {
		write(t, s.path("names/"+name), name)
	}
	text, _ := s.request(t, 207, "PROPFIND names", "", "Depth: 1")
	var listing struct {
		Links []string `xml:"response>href"`
	}
	must(t, xml.Unmarshal([]byte(text), &listing))
	equal(t, len(listing.Links), len(names)+1)
	page, _ := s.request(t, 200, "GET names/", "")
	for _, link := range listing.Links[1:] {
		has(t, page, `href="`+strings.ReplaceAll(link, "&", "&amp;")+`"`)
		_, header := s.request(t, 200, "GET "+link[1:], "")
		has(t, header.Get("Content-Security-Policy"), "sandbox")
		equal(t, header.Get("Content-Disposition"), "attachment")
		s.request(t, 412, "PUT "+link[1:], "", "If-None-Match: *") // is logged
	}
	equal(t, strings.Contains(page, "<img"), false)
	for _, text := range []string{page, read(t, s.log)} {
		has(t, text, `caf\xe9`)
		equal(t, utf8.ValidString(text) && !strings.Contains(text, "\x1b"), true)
	}
}

func (s *share) testGuards(t *testing.T) {
	for _, name := range append([]string{"%2e%2e%2fsecret"}, waysOut...) {
		s.request(t, 404, "GET "+name, "")
		s.request(t, 404, "MOVE "+name, "", "Destination: /stolen")
	}
	s.request(t, 201, "COPY history", "", "Destination: /../up/secret")
	equal(t, read(t, s.mount.Path("secret")), "outside")
	s.request(t, 413, "PROPFIND ", strings.Repeat(" ", 65<<10), "Depth: 0")
	s.request(t, 403, "PROPFIND ", "", "Depth: infinity")
	must(t, os.Mkdir(s.path("closed"), 0o700))
	s.request(t, 403, "PROPFIND closed", "", "Depth: 1")
	s.request(t, 401, "GET history", "", "Authorization: ")
	start := time.Now()
	var attempts sync.WaitGroup
	for range 2 {
		attempts.Go(func() { s.request(t, 401, "GET history", "", "Authorization: "+basic("mistyped")) })
	}
	if attempts.Wait(); time.Since(start) < 2*time.Second {
		t.Errorf("two wrong passwords at once took only %v", time.Since(start))
	}
	equal(t, strings.Contains(read(t, s.log), "mistyped"), false)
}
