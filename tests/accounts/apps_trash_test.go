package accounts

import (
	"encoding/json"
	"os"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/base/parse"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestRealAppsUseTheTrash runs OpenSSH's programs and sshfs, because the share knows an upload only by their requests.
func TestRealAppsUseTheTrash(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSite(t)
	local, key := t.TempDir(), newKey(t, "ed25519", "for apps")
	s.Do(t, "user", "key", "add", "anna", key+".pub")
	w := s.browser(t, s.anna)
	wantTrash := func(want string) {
		t.Helper()
		var listing struct{ Entries []struct{ Name, ID string } }
		must(t, json.Unmarshal([]byte(w.want(t, 200, "GET /anna/?trash", "").body), &listing))
		var got []string
		for _, e := range listing.Entries {
			var restored struct{ Href string }
			must(t, json.Unmarshal([]byte(w.want(t, 200, "POST /anna/?restore="+e.ID, "").body), &restored))
			if !strings.HasSuffix(e.Name, "-journal") {
				got = append(got, e.Name+"="+w.want(t, 200, "GET "+restored.Href, "").body)
			}
			w.want(t, 204, "DELETE "+restored.Href+"?forever", "")
		}
		equal(t, strings.Join(got, " "), want)
	}
	for _, text := range []string{"first", "second", "3rd"} {
		must(t, os.WriteFile(local+"/"+text, []byte(text), 0o600))
	}
	s.openSSH(t, "anna", key, "put "+local+"/first f", "put "+local+"/second f")
	wantTrash("f=first")
	host, port := parse.HostPort(s.share.SFTP)
	options := []string{"-F", os.DevNull, "-oPort=" + port, "-oIdentityFile=" + key, "-oIdentitiesOnly=yes",
		"-oUserKnownHostsFile=" + s.Dir + "/known_hosts"}
	run(t, "scp", append(options, "-s", local+"/3rd", "anna@"+host+":f")...)
	s.holds(t, "anna/f", "3rd")
	wantTrash("f=second")

	dir := t.TempDir()
	sshfs := harness.StartProcess(t, local+"/log", "/usr/bin/sshfs", append(options, "-f", "anna@"+host+":", dir)...)
	defer sshfs.Kill()
	defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
	harness.Eventually(t, patience, "sshfs", func() bool { return sshfs.Exited() || syscall.Access(dir+"/f", 0) == nil })
	run(t, "sqlite3", dir+"/db", "create table t(a); insert into t values(1)")
	run(t, "sqlite3", dir+"/db", "insert into t values(2); vacuum")
	must(t, os.WriteFile(dir+"/f", []byte("fourth"), 0o600))
	must(t, os.Remove(dir+"/f"))
	wantTrash("f=fourth f=3rd")
	has(t, run(t, "sqlite3", dir+"/db", "pragma integrity_check; select count(*) from t"), "ok\n2")
	s.CheckNoErrorLogged()
}
