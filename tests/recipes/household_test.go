package recipes

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
)

const webDAVPort = "8443"

// person has an account and a Unix user with the same ids.
type person struct {
	name string
	uid  uint32
}

func (p person) smb(share, command string, flags ...string) (string, error) {
	return run("", "smbclient", append(flags, "//127.0.0.1/"+share, "-U", p.name+"%"+smbPassword, "-c", command)...)
}

func (p person) mustSMB(t *testing.T, share, command string) string {
	t.Helper()
	out, err := p.smb(share, command)
	if must(t, err); strings.Contains(out, "NT_STATUS") { // the exit code is that of the last command
		t.Fatalf("%s in %s: %s: %s", p.name, share, command, out)
	}
	return out
}

func (p person) mustDAV(t *testing.T, method, path, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "https://127.0.0.1:"+webDAVPort+path, strings.NewReader(body))
	must(t, err)
	request.SetBasicAuth(p.name, smbPassword)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	reply, err := client.Do(request)
	must(t, err)
	if must(t, reply.Body.Close()); reply.StatusCode/100 != 2 {
		t.Fatalf("%s: %s %s: %s", p.name, method, path, reply.Status)
	}
}

// prepend adds lines to a file of the machine, as far as the tests' mount namespace can see.
func prepend(t *testing.T, path, lines string) {
	changed := t.TempDir() + "/changed"
	write(t, changed, lines+read(t, path))
	must(t, syscall.Mount(changed, path, "", syscall.MS_BIND, ""))
	t.Cleanup(func() { must(t, syscall.Unmount(path, syscall.MNT_DETACH)) })
}

// addHousehold makes the accounts and their Unix users, and starts the share.
func (s site) addHousehold(t *testing.T, people ...person) {
	var users, groups string
	var names []string
	for _, p := range people {
		s.AddUser(t, p.name, smbPassword, "--quota", "1G")
		users += fmt.Sprintf("%s:x:%d:%[2]d::/nonexistent:/usr/sbin/nologin\n", p.name, p.uid)
		groups += fmt.Sprintf("%s:x:%d:\n", p.name, p.uid)
		names = append(names, p.name)
	}
	prepend(t, "/etc/passwd", users)
	prepend(t, "/etc/group", groups+fmt.Sprintf("household:x:%d:%s\n", account.SharedGID, strings.Join(names, ",")))
	for _, name := range names {
		_, err := run(strings.Repeat(smbPassword+"\n", 2), "smbpasswd", "-s", "-a", name)
		must(t, err)
	}
	state := s.Login(t, "share", "--role", "share")
	serve(t, webDAVPort, harness.Binary(t), "serve", "accounts", "--config", state, "--state", state,
		"--webdav-listen", "127.0.0.1:"+webDAVPort, "--sftp-listen", "127.0.0.1:0")
}

// wantOwner also checks that the mode has all of the bits.
func (s site) wantOwner(t *testing.T, name string, uid, gid, bits uint32) {
	t.Helper()
	var got syscall.Stat_t
	must(t, syscall.Stat(s.other.Path(account.Root, name), &got))
	if got.Uid != uid || got.Gid != gid || got.Mode&bits != bits {
		t.Errorf("%s has %d:%d and the mode %o, want %d:%d and at least %o", name, got.Uid, got.Gid, got.Mode, uid, gid, bits)
	}
}

func (s site) household(t *testing.T) {
	anna, ben := person{"anna", account.FirstUID}, person{"ben", account.FirstUID + 1}
	s.addHousehold(t, anna, ben)
	local := t.TempDir() + "/local"
	write(t, local, "by Samba")

	t.Run("owners", func(t *testing.T) {
		for _, p := range []person{anna, ben} {
			p.mustSMB(t, p.name, "put "+local+" by-smb")
			p.mustDAV(t, http.MethodPut, "/"+p.name+"/by-dav", "by the share")
			p.mustSMB(t, "household", fmt.Sprintf("mkdir %s-smb; put %s %[1]s-smb/file", p.name, local))
			p.mustDAV(t, "MKCOL", "/shared/"+p.name+"-dav", "")
			p.mustDAV(t, http.MethodPut, "/shared/"+p.name+"-dav/file", "by the share")
			for _, way := range []string{"smb", "dav"} {
				s.wantOwner(t, p.name+"/by-"+way, p.uid, p.uid, 0o600)
				s.wantOwner(t, "shared/"+p.name+"-"+way, p.uid, account.SharedGID, 0o2770)
				s.wantOwner(t, "shared/"+p.name+"-"+way+"/file", p.uid, account.SharedGID, 0o660)
			}
		}
	})
	t.Run("each writes in the other's folders", func(t *testing.T) {
		for p, other := range map[person]person{anna: ben, ben: anna} {
			for _, dir := range []string{other.name + "-smb", other.name + "-dav"} {
				p.mustSMB(t, "household", fmt.Sprintf("cd %s; put %s file; put %[2]s new; rename new renamed", dir, local))
				p.mustDAV(t, http.MethodPut, "/shared/"+dir+"/second", "by the share")
			}
		}
	})
	t.Run("a folder that a mount has moved in", func(t *testing.T) {
		dir := s.other.Path("moved") // neither set-gid nor with a default ACL
		mkdir(t, dir)
		must(t, os.Rename(dir, s.other.Path(account.Home(account.Shared), "moved")))
		ben.mustSMB(t, "household", "mkdir moved/dir; put "+local+" moved/file")
		s.wantOwner(t, "shared/moved/dir", ben.uid, account.SharedGID, 0o2770)
		s.wantOwner(t, "shared/moved/file", ben.uid, account.SharedGID, 0o660)
	})
	t.Run("a client's own permissions", func(t *testing.T) {
		anna.mustSMB(t, "household", "put "+local+" copied")
		_, _ = run("", "smbcacls", "//127.0.0.1/household", "copied", "-U", anna.name+"%"+smbPassword, "--set", "ACL:anna:ALLOWED/0/FULL")
		ben.mustSMB(t, "household", "put "+local+" copied")
	})
	t.Run("homes are private", func(t *testing.T) {
		for p, other := range map[person]person{anna: ben, ben: anna} {
			must(t, os.Symlink("../"+other.name, s.other.Path(account.Home(p.name), "link")))
			for share, command := range map[string]string{
				other.name: "ls", strings.ToUpper(other.name): "ls", p.name: "get link/by-smb -", "household": "get ../" + other.name + "/by-smb -",
			} {
				if out, err := p.smb(share, command); err == nil || !strings.Contains(out, "NT_STATUS") {
					t.Errorf("%s in %s: %s gives %q, %v", p.name, share, command, out, err)
				}
			}
			p.mustSMB(t, strings.ToUpper(p.name), "ls by-dav")
		}
		if out, _ := (person{name: smbUser}).smb("household", "ls"); !strings.Contains(out, "DENIED") {
			t.Errorf("a Unix user outside the household gets %q", out)
		}
	})
	t.Run("previous versions", func(t *testing.T) {
		for share, dir := range map[string]string{anna.name: "/anna/", "household": "/shared/"} {
			anna.mustDAV(t, http.MethodPut, dir+"report", "earlier")
			s.Do(t, "snapshot", "create", share)
			anna.mustSMB(t, share, "put "+local+" report")
			newest := regexp.MustCompile(`(?m)^@GMT-[-.\d]+`).FindString(anna.mustSMB(t, share, "allinfo report"))
			if got, err := anna.smb(share, "get "+newest+"/report -", "-E"); got != "earlier" {
				t.Errorf("in %s, the version %q has %q, %v", share, newest, got, err)
			}
		}
	})
}
