package shares

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/base/parse"
	"dfs/tests/harness"
)

// publicDir returns a directory that a daemon can still enter when it has given up root.
func publicDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "dav")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	must(t, os.Chmod(dir, 0o755))
	return dir
}

// withDavfs runs a script in a davfs2 mount, and returns when the daemon has uploaded everything.
func withDavfs(t *testing.T, url, settings, script string) {
	dir := publicDir(t)
	point := dir + "/mount"
	must(t, os.Mkdir(point, 0o755))
	run(t, "install", "-d", "-m", "770", "-g", "davfs2", dir+"/cache")
	config := "buf_size 64\ncache_dir " + dir + "/cache\n" + settings + "\n"
	must(t, os.WriteFile(dir+"/config", []byte(config), 0o600))
	_, err := try(t, password+"\n", "env", "-i", "PATH="+os.Getenv("PATH"), // no http_proxy
		"mount.davfs", url, point, "-o", "username=user,conf="+dir+"/config")
	must(t, err)
	defer func() {
		must(t, syscall.Unmount(point, syscall.MNT_DETACH))
		pidFile := "/var/run/mount.davfs/" + strings.ReplaceAll(point[1:], "/", "-") + ".pid"
		harness.Eventually(t, patience, "the end of davfs2", func() bool {
			_, err := os.Stat(pidFile)
			return os.IsNotExist(err)
		})
	}()
	run(t, "sh", "-exc", `cd "$0"; `+script, point)
}

// testDavfs edits files in the new directory dir of the share at url.
func (s *share) testDavfs(t *testing.T, url, dir, settings string) {
	mkdir(t, s.path(dir))
	source := large(t)
	withDavfs(t, url+dir, settings, `echo x >a; mv a b
		echo old >'é d'; sed -i s/old/new/ 'é d'; sed -i s/new/newer/ 'é d'
		mkdir dir; echo inner >dir/file; mv dir moved
		echo gone >again; rm again; echo back >again
		echo stale >large; rsync `+source+` .; chmod u+x large; ls -l`)
	s.holds(t, dir, "again b large moved moved/file é d")
	for name, want := range map[string]string{"b": "x", "é d": "newer", "moved/file": "inner", "again": "back"} {
		equal(t, read(t, s.path(dir+"/"+name)), want+"\n")
	}
	run(t, "cmp", source, s.path(dir+"/large"))
	run(t, "test", "-x", s.path(dir+"/large"))
}

func (s *share) testDavfsDirectly(t *testing.T) {
	for dir, settings := range map[string]string{"default": "", "undelayed": "delay_upload 0"} {
		t.Run(dir, func(t *testing.T) {
			s.testDavfs(t, "http://"+s.addr+"/", dir, settings)
			s.request(t, 204, "DELETE "+dir, "") // no lock is left
		})
	}
}

// testCadaver works in the new directory dir of the share at url.
func (s *share) testCadaver(t *testing.T, url, dir string) {
	home := t.TempDir()
	login := fmt.Sprintf("machine %s login user password \"%s\"\n", parse.Host(s.addr), password)
	must(t, os.WriteFile(filepath.Join(home, ".netrc"), []byte(login), 0o600))
	write(t, home+"/source", "text")
	commands := []string{"mkcol " + dir, "cd " + dir, "put " + home + "/source a", "lock a", "discover a",
		"propset a shade green", "move a b", "copy b listed", "propget listed shade",
		"lock b", "delete b", "ls", "get listed " + home + "/back", "quit\n"}
	out, err := try(t, strings.Join(commands, "\n"), "env", "-i", "HOME="+home, "cadaver", url)
	must(t, err)
	if strings.Contains(out, "failed") || !regexp.MustCompile(` listed +4 `).MatchString(out) {
		t.Fatal(out)
	}
	has(t, out, "opaquelocktoken:")
	has(t, out, "is: green")
	equal(t, read(t, home+"/back"), "text")
	s.holds(t, dir, "listed")
}

// behindNginx starts nginx with a location, and returns the share as its clients see it.
func (s *share) behindNginx(t *testing.T, location string) *share {
	front := *s
	front.addr = harness.FreeAddress(t)
	dir := t.TempDir()
	config := "daemon off; master_process off; user root; pid nginx.pid; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += kind + "_temp_path " + kind + ";\n"
	}
	write(t, dir+"/nginx.conf", config+"server { listen "+front.addr+";\n"+location+"\n} }\n")
	nginx := harness.StartProcess(t, dir+"/log", "nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	t.Cleanup(nginx.Stop)
	harness.Eventually(t, patience, "the start of nginx", func() bool {
		if nginx.Exited() {
			t.Fatal(read(t, dir+"/log"))
		}
		conn, err := net.Dial("tcp", front.addr)
		return err == nil && conn.Close() == nil
	})
	return &front
}

func (s *share) testBareProxy(t *testing.T) {
	bare := func(sh *share) *share { return sh.behindNginx(t, "location / { proxy_pass http://"+sh.addr+"; }") }
	front := bare(s)
	text, _ := front.request(t, 502, "MOVE history", "", "Destination: http://"+front.addr+"/moved")
	_, advice, ok := strings.Cut(text, "start the share with ")
	if !ok {
		t.Fatalf("no next step in %q", text)
	}
	front = bare(s.serve(t, "webdav", s.dir, strings.Fields(advice)...))
	front.testCadaver(t, "http://"+front.addr+"/", "bare")
}

// testManualProxy takes the share's flags and the location for nginx from the manual.
func (s *site) testManualProxy(t *testing.T) {
	example := regexp.MustCompile(`--listen (\S+) .*(--prefix .*) /photos\n(?s:.*?(    location .*?\n    }))`)
	parts := example.FindStringSubmatch(read(t, "../../docs/guides/other-servers.md"))
	if parts == nil || !strings.Contains(parts[3], parts[1]) {
		t.Fatal("the manual has no example for nginx")
	}
	sh := s.serve(t, "webdav", "/webdav", strings.Fields(parts[2])...)
	front := sh.behindNginx(t, strings.ReplaceAll(parts[3], parts[1], sh.addr))
	url := "http://" + front.addr + "/dav/"
	front.testCadaver(t, url, "dav")
	front.testDavfs(t, url, "proxied", "")
	page, _ := front.request(t, 200, "GET dav/", "")
	equal(t, strings.Count(page, `href="/dav/`), strings.Count(page, "href="))
	text, _ := front.request(t, 201, "LOCK dav/a%20b", lockBody(""))
	has(t, text, ">/dav/a%20b<")
	for _, outside := range []string{"davx", "history", "dav/../history"} {
		sh.request(t, 404, "GET "+outside, "")
		front.request(t, 502, "COPY dav/dav", "", "Destination: /"+outside)
	}

	const client = "127.0.0.2"
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	must(t, err)
	r.Header = http.Header{"Authorization": {basic("stale")}, "X-Forwarded-For": {"192.0.2.1"}}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(client)}}
	reply, err := (&http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}).RoundTrip(r)
	must(t, err)
	must(t, reply.Body.Close())
	has(t, read(t, sh.log), "from="+client+" ")
}
