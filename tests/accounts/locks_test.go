package accounts

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func (s *site) testLocks(t *testing.T) {
	anna, ben := s.dav(t, s.anna), s.dav(t, s.ben)
	anna.want(t, 201, "PUT /shared/report", "first")
	token := anna.want(t, 200, "LOCK /shared/report", lockBody).Header.Get("Lock-Token")
	withToken := "If: (" + token + ")"

	shown := ben.want(t, 207, "PROPFIND /shared/report", "", "Depth: 0").body
	has(t, shown, ">anna<")
	lacks(t, shown, strings.Trim(token, "<>"))
	lacks(t, shown, "office laptop")
	ben.want(t, 423, "PUT /shared/report", "second")
	ben.want(t, 423, "DELETE /shared/report", "")
	ben.want(t, 412, "PUT /shared/report", "second", withToken)
	ben.want(t, 423, "PUT /shared/report", "second", withToken+" (Not <DAV:no-lock>)")
	ben.want(t, 412, "LOCK /shared/report", "", withToken)
	ben.want(t, 409, "UNLOCK /shared/report", "", "Lock-Token: "+token)
	s.holds(t, "shared/report", "first")

	other := s.browser(t, s.anna)
	other.want(t, 201, "PUT /shared/report", "third", withToken)
	other.want(t, 204, "UNLOCK /shared/report", "", "Lock-Token: "+token)
	ben.want(t, 201, "PUT /shared/report", "fourth")

	for _, name := range []string{"/", "/anna", "/anna/new", "/new"} {
		ben.want(t, 403, "LOCK "+name, lockBody)
	}
	anna.want(t, 201, "PUT /anna/new", "nobody has locked this")
}

// testPrivateNames: no reply shows whether a name exists in another home, or whether it is locked.
func (s *site) testPrivateNames(t *testing.T) {
	u := s.add(t, "discreet")
	s.write(t, u, "/discreet/present", "text")
	s.write(t, u, "/discreet/folders/file", "text")
	s.write(t, s.ben, "/ben/own", "text")
	s.dav(t, u).want(t, 201, "LOCK /discreet/claimed", lockBody)
	s.Do(t, "snapshot", "create", "names")
	must(t, s.as(s.ben, func() error { return os.Symlink("/discreet", "/ben/door") }))
	dav, files := s.dav(t, s.ben), s.sftp(t, s.ben)
	for _, dir := range []string{"/discreet/", "/ben/door/", "/.dfs/snapshots/names/discreet/"} {
		want := probe(t, dav, files, dir+"missing")
		for _, name := range []string{"present", "folders", "claimed"} {
			for request, got := range probe(t, dav, files, dir+name) {
				if got = strings.ReplaceAll(got, name, "missing"); got != want[request] {
					t.Errorf("%s gives %q for %s, but %q for a missing name", request, got, dir+name, want[request])
				}
			}
		}
	}
	for _, root := range []string{"/", "/.dfs/snapshots/names/"} {
		_, err := files.ReadDir(root)
		must(t, err)
		for _, listing := range []string{files.takeReceived(), dav.want(t, 200, "GET "+root+"?list", "").body,
			dav.want(t, 207, "PROPFIND "+root, "", "Depth: 1").body} {
			has(t, listing, "ben")
			has(t, listing, "shared")
			lacks(t, listing, "anna")
		}
	}
	lacks(t, fmt.Sprint(unzip(t, dav.want(t, 200, "GET /?zip", "").body)), "discreet")
}

// probe returns the reply to each kind of request.
func probe(t *testing.T, dav *web, files *session, name string) map[string]string {
	defer files.takeReceived()
	replies := map[string]string{}
	send := func(kind, request, body string, headers ...string) {
		r := dav.do(t, request, body, headers...)
		replies[kind] = fmt.Sprint(r.Status, r.Header.Get("Allow"), r.body)
	}
	for _, method := range []string{"GET", "HEAD", "OPTIONS", "PROPFIND", "PUT", "DELETE", "MKCOL"} {
		send(method, method+" "+name, "", "Depth: 0")
	}
	for _, query := range []string{"?list", "?busy", "?zip", "?versions", "?deleted"} {
		send(query, "GET "+name+query, "")
	}
	for _, method := range []string{"COPY", "MOVE"} {
		send(method+" from", method+" "+name, "", "Destination: /ben/taken")
		send(method+" to", method+" /ben/own", "", "Destination: "+name, "Overwrite: F")
	}
	send("LOCK", "LOCK "+name, lockBody)
	send("UNLOCK", "UNLOCK "+name, "", "Lock-Token: <opaquelocktoken:none>")
	send("If", "PUT /ben/own", "text", "If: <"+name+`> (Not ["tag"])`)
	replies["stat"] = fmt.Sprint(files.Lstat(name))
	replies["realpath"] = fmt.Sprint(files.RealPath(name + "/.."))
	replies["mkdir"] = fmt.Sprint(files.Mkdir(name))
	replies["link"] = fmt.Sprint(files.Link(name, "/ben/taken"), files.Link("/ben/own", name))
	replies["rename"] = fmt.Sprint(files.Rename(name, "/ben/taken"), files.Rename("/ben/own", name))
	return replies
}
