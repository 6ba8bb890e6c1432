package davd

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/fs/layout"
	"dfs/internal/auth/publiclink"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/accountpb"
	"dfs/posixclient"
	"dfs/share"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/expect"
)

func startHousehold(t testing.TB, names ...string) *household {
	h, log := &household{Cluster: accounttest.Start(t, names...)}, slog.New(slog.DiscardHandler)
	accounts, err := share.OpenAccounts(t.Context(), h.Target, time.Minute, fileconn.Privileges{}, log)
	must(t, err)
	t.Cleanup(accounts.Close)
	h.share = New(Options{Accounts: accounts, Log: log})
	return h
}

func TestPublicLinks(t *testing.T) {
	t.Parallel()
	h := startHousehold(t, "ben")
	for name, test := range map[string]func(*testing.T, visitor){
		"file": h.testALinkToAFile, "reach": h.testWhatALinkReaches, "ticket": h.testWhatATicketReaches,
		"ends": h.testWhatEndsALink, "moves": h.testAMoveInThePageCarriesALink, "password": h.testALinksPassword,
		"others": h.testLinksOfOthers, "account": h.testLinksFollowTheAccount, "refusals": h.testRefusedLinks,
		"many": h.testLinksLeaveRoomForOthers,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h.Add(t, name)
			test(t, h.visit(t, name))
		})
	}
}

type madeLink struct {
	Href string
	Link sentLink
}

func (l madeLink) secret() string { return strings.Split(l.Href, "/")[3] }

func (v visitor) link(name, form string) (made madeLink) {
	v.Helper()
	reply := v.send(http.StatusOK, "POST "+hrefBelow("", name, false)+"?link", form)
	must(v.T, json.Unmarshal(reply.Body.Bytes(), &made))
	return made
}

func (v visitor) links(target string) []sentLink {
	v.Helper()
	return decode[struct{ Links []sentLink }](v, http.StatusOK, "GET "+target).Links
}

// stranger sends a request without a login.
func (v visitor) stranger(status int, line, body string, headers ...string) *httptest.ResponseRecorder {
	v.Helper()
	return send(v.T, v.share, status, line, body, headers...)
}

func (v visitor) wantServed(href, content string, headers ...string) {
	v.Helper()
	if got := v.stranger(http.StatusOK, "GET "+href, "", headers...).Body.String(); got != content {
		v.Errorf("%s has %q, want %q", href, got, content)
	}
}

func (v visitor) wantGone(href string) {
	v.Helper()
	if got := v.stranger(http.StatusNotFound, "GET "+href, "").Body.String(); got != gonePage {
		v.Errorf("%s gives %.80q", href, got)
	}
}

// wantEnded asks the leader, because the share delays its reply to an address that leads nowhere.
func (h *household) wantEnded(v visitor, made madeLink, reason string) {
	v.Helper()
	_, err := accountrpc.AskLinks(v.Context(), h.Accounts, accountpb.PublicLinksClient.Open,
		&accountpb.OpenLinkRequest{Secret: made.secret()})
	if err == nil {
		v.Errorf("the link to %s works", made.Link.Href)
	}
	own := v.links("/?mylinks")
	i := slices.IndexFunc(own, func(l sentLink) bool { return l.ID == made.Link.ID })
	if i < 0 || !strings.Contains(own[i].Ended, reason) {
		v.Errorf("the list does not say %q of %s: %+v", reason, made.Link.Href, own)
	}
}

func (h *household) testALinkToAFile(t *testing.T, v visitor) {
	const name = "/file/<b> \"a\"\n..\xff 写真?#%.html"
	accounttest.Write(t, v.Files, name, "/file/beside")
	made := v.link(name, "")
	if life := time.Duration(made.Link.Expires-made.Link.Made) * time.Second; life != 7*24*time.Hour {
		t.Errorf("the link lasts %v", life)
	}
	v.wantServed(made.Href, name)
	v.wantServed(made.Href+"?download", name, "Accept: text/html")
	part := v.stranger(http.StatusPartialContent, "GET "+made.Href+"?fbclid=1", "", "Range: bytes=1-4")
	for header, want := range map[string]string{"Referrer-Policy": "no-referrer", "Content-Disposition": "attachment",
		"Content-Security-Policy": "sandbox allow-downloads; default-src 'none'"} {
		if got := part.Header().Get(header); got != want || part.Body.String() != "file" {
			t.Errorf("%s is %q, and the part %q", header, got, part.Body)
		}
	}
	root := publiclink.Dir + made.secret()
	expect.Match(t, `data-prefix="`+root+`"`, v.stranger(http.StatusOK, "GET "+made.Href, "", "Accept: text/html").Body.String())
	expect.Match(t, `"entries":\[\["%3Cb[^]]*\]\]`, v.stranger(http.StatusOK, "GET "+root+"/?list", "").Body.String())
	v.wantGone(root + "/beside")
	v.wantGone(made.Href[:len(made.Href)-1])
	v.stranger(http.StatusForbidden, "GET "+root+"/?zip", "")
	for _, method := range []string{"PUT", "DELETE", "MOVE", "PROPFIND", "LOCK", "POST"} {
		v.send(http.StatusMethodNotAllowed, method+" "+made.Href+"?trash", "") // the maker's login counts for nothing
	}
	v.send(http.StatusNoContent, "POST /?endlink="+made.Link.ID, "")
	v.wantGone(made.Href)
	if left := v.links("/?mylinks"); len(left) != 0 {
		t.Errorf("the list has %+v", left)
	}
}

var hiddenFromLinks = []string{".Trash-1000/old", ".dfs-webdav-x", share.UnfinishedPrefix + "x", share.MovingPrefix + "x/a"}

func (h *household) testWhatALinkReaches(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/reach/album/sub/a", "/reach/diary")
	accounttest.Write(t, h.Homes, "/reach/album/of root")
	for _, name := range hiddenFromLinks {
		accounttest.Write(t, v.Files, "/reach/album/"+name)
	}
	outside := map[string]string{"up": "../diary", "absolute": "/reach/diary", "past": "/.dfs/snapshots/s/album"}
	for name, target := range outside {
		must(t, v.Files.Symlink(target, "/reach/album/"+name))
	}
	must(t, v.Files.Symlink("sub/a", "/reach/album/inside"))
	_, err := h.Admin.CreateSnapshot(t.Context(), "s")
	must(t, err)
	made := v.link("/reach/album", "")
	v.wantServed(made.Href+"inside", "/reach/album/sub/a")
	for _, name := range slices.Concat(hiddenFromLinks, slices.Collect(maps.Keys(outside)),
		[]string{"../diary", "%2e%2e/diary", "../.dfs/snapshots/s/album/sub/a", "../.dfs/snapshots/", "?thumbnail=x"}) {
		v.wantGone(made.Href + name)
	}
	v.stranger(http.StatusForbidden, "GET "+made.Href+"of%20root", "")
	var listing struct{ Entries [][]any }
	must(t, json.Unmarshal(v.stranger(http.StatusOK, "GET "+made.Href+"?list", "").Body.Bytes(), &listing))
	if len(listing.Entries) != 3 {
		t.Errorf("the listing is %v, want sub, inside and root's file", listing.Entries)
	}
	zipped := unzip(t, v.stranger(http.StatusOK, "GET "+made.Href+"?zip", "").Body.Bytes())
	if got := fmt.Sprint(slices.Sorted(maps.Keys(zipped))); got != "[NOT INCLUDED.txt album/ album/sub/ album/sub/a]" {
		t.Errorf("the zip has %s", got)
	}
}

func (h *household) testWhatATicketReaches(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/ticket/album/sub/a", "/ticket/album/b")
	made := v.link("/ticket/album", "")
	visit, _, err := h.share.Accounts.Visit(t.Context(), share.Knock{From: share.Peer(""), Secret: made.secret()})
	must(t, err)
	defer h.share.Accounts.Leave(visit)
	_, attrErr := visit.Files.Listxattr("/album/b")
	_, usageErr := visit.Files.StatFS()
	for i, err := range []error{visit.Files.WriteFile("/album/b", nil, 0o600), visit.Files.Unlink("/album/b"),
		visit.Files.Mkdir("/album/new", 0o700), visit.Files.Chmod("/album", 0o777), attrErr, usageErr} {
		if err == nil {
			t.Errorf("call %d has succeeded", i)
		}
	}
	sub := expect.Value(visit.Files.Open("/album/sub", os.O_RDONLY|posixclient.OpenDirectory, 0))
	home, _ := posixclient.StatOf(expect.Value(v.Files.Stat("/ticket")))
	if _, err := sub.ParentOf(home.Ino); err == nil {
		t.Error("the number of a directory outside is admitted")
	}
	left := expect.Value(visit.Files.Open("/album/sub/a", os.O_RDONLY, 0))
	must(t, v.Files.Rename("/ticket/album/sub", "/ticket/sub"))
	if _, err := left.Stat(); err == nil {
		t.Error("the number of a file that has left is admitted")
	}
	if entries, err := sub.ReadDir(10); err == nil {
		t.Errorf("a directory that has left lists %v", entries)
	}
	running := expect.Value(visit.Files.Open("/album/b", os.O_RDONLY, 0))
	expect.Value(running.ReadAt(make([]byte, 1), 0))
	must(t, v.Files.Rename("/ticket/album", "/ticket/other"))
	if _, err := running.ReadAt(make([]byte, 1), 1); !os.IsPermission(err) {
		t.Errorf("a read after the link's end gives %v, want %v", err, syscall.EPERM)
	}
}

func (h *household) testWhatEndsALink(t *testing.T, v visitor) {
	thereAndBack := func(name string) {
		must(t, h.Homes.Rename(name, name+"~"))
		must(t, h.Homes.Rename(name+"~", name))
	}
	for i, c := range []struct {
		reason string
		change func(dir, name string)
	}{
		{"moved or deleted", func(_, name string) { v.trash(name) }},
		{"put back", func(_, name string) { v.wantRestored(v.trash(name), name) }},
		{"put back", func(dir, _ string) { v.wantRestored(v.trash(dir), dir) }},
		{"put back", func(_, name string) { thereAndBack(name) }},
		{"put back", func(dir, _ string) { thereAndBack(dir) }},
		{"put back", func(dir, name string) {
			must(t, h.Homes.Rename2(dir+"/b", name, posixclient.RenameExchange))
			must(t, h.Homes.Rename2(name, dir+"/b", posixclient.RenameExchange))
		}},
		{"put back", func(_, name string) {
			mark := expect.Value(h.Homes.Getxattr(name, layout.XattrLinkMark))
			if listed := expect.Value(h.Homes.Listxattr(name)); len(listed) > 0 {
				t.Errorf("a copy would take %v along", listed)
			}
			thereAndBack(name)
			must(t, h.Homes.Setxattr(name, layout.XattrLinkMark, mark, 0))
		}},
		{"hard link", func(_, name string) {
			must(t, h.Homes.Link(name, name+"~"))
			must(t, h.Homes.Unlink(name))
			must(t, h.Homes.Link(name+"~", name))
		}},
		{"moved or deleted", func(dir, name string) { v.send(http.StatusCreated, "MOVE "+name, "", "Destination: "+dir+"/c") }},
		{"replaced", func(dir, name string) { must(t, h.Homes.Rename(dir+"/b", name)) }},
		{"may not read", func(dir, _ string) { must(t, h.Homes.Chmod(dir, 0)) }},
	} {
		dir := fmt.Sprint("/ends/", i)
		accounttest.Write(t, v.Files, dir+"/a", dir+"/b")
		made := v.link(dir+"/a", "")
		must(t, v.Files.WriteFile(dir+"/a", []byte("edited"), 0o600))
		v.wantServed(made.Href, "edited")
		c.change(dir, dir+"/a")
		h.wantEnded(v, made, c.reason)
	}
	again := v.link("/ends/1/a", "") // the new marks revive no old link
	v.wantServed(again.Href, "edited")
	if working := v.links("/ends/1/?links"); len(working) != 1 {
		t.Errorf("these links work: %+v", working)
	}
}

func (h *household) testAMoveInThePageCarriesALink(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/moves/dir/a", "/moves/dead")
	file, folder, dead := v.link("/moves/dir/a", ""), v.link("/moves/dir", ""), v.link("/moves/dead", "")
	v.wantRestored(v.trash("/moves/dead"), "/moves/dead")
	v.send(http.StatusCreated, "MOVE /moves/dead?track", "", "Destination: /moves/still")
	h.wantEnded(v, dead, "moved")
	v.send(http.StatusCreated, "MOVE /moves/dir/a?track", "", "Destination: /moves/dir/b")
	v.send(http.StatusCreated, "MOVE /moves/dir?track", "", "Destination: /shared/moves") // across a quota's border
	ben := h.visit(t, "ben")
	ben.send(http.StatusCreated, "MOVE /shared/moves?track", "", "Destination: /shared/moved")
	v.wantServed(file.Href, "/moves/dir/a")
	v.wantServed(folder.Href+"b", "/moves/dir/a")

	accounttest.Write(t, v.Files, "/moves/diary")
	_, err := accountrpc.AskLinks(t.Context(), h.Accounts, accountpb.PublicLinksClient.Carry, &accountpb.CarryLinkRequest{
		Ticket: h.ticketOf(t, "ben"), Id: file.Link.ID, Path: []byte("/moves/diary")})
	if err == nil {
		t.Error("ben has pointed a link at its maker's diary")
	}
	accounttest.Write(t, ben.Files, "/shared/of ben")
	_, err = accountrpc.AskLinks(t.Context(), h.Accounts, accountpb.PublicLinksClient.Carry, &accountpb.CarryLinkRequest{
		Ticket: h.ticketOf(t, "ben"), Id: v.link("/moves/diary", "").Link.ID, Path: []byte("/shared/of ben")})
	if err == nil {
		t.Error("ben has pointed a link into another home at his own file")
	}
	ben.send(http.StatusCreated, "MOVE /shared/moved?track", "", "Destination: /ben/moved")
	h.wantEnded(v, folder, "moved")
}

func (h *household) ticketOf(t *testing.T, name string) string {
	return expect.Value(h.Accounts.LogIn(t.Context(),
		&accountpb.LogInRequest{Name: []byte(name), PublicKey: []byte(accounttest.PublicKey)})).GetTicket()
}

func (h *household) testALinksPassword(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/password/a", "/password/b")
	form := url.Values{"password": {"sésame ouvre"}}.Encode()
	made, other := v.link("/password/a", form), v.link("/password/b", form)
	unlock := "POST " + publiclink.Dir + made.secret() + "/?unlock"
	cookie := v.stranger(http.StatusNoContent, unlock, form).Result().Cookies()[0]
	pass := "Cookie: " + cookie.Name + "=" + cookie.Value
	v.wantServed(made.Href, "/password/a", pass)
	// The link is open on this share now, which must admit nobody else.
	v.stranger(http.StatusUnauthorized, "GET "+made.Href, "")
	v.stranger(http.StatusUnauthorized, "GET "+made.Href, "", pass+"x")
	v.stranger(http.StatusUnauthorized, "GET "+other.Href, "", pass)
	v.stranger(http.StatusUnauthorized, unlock, "password=wrong")
	login := http.Request{Header: http.Header{}}
	login.SetBasicAuth("", "se\u0301same ouvre")
	v.wantServed(other.Href, "/password/b", "Authorization: "+login.Header.Get("Authorization"))
}

func (h *household) testLinksOfOthers(t *testing.T, v visitor) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, v.Files, "/shared/trip/mine", "/shared/trip/private", "/shared/trip/sub/a", "/others/diary")
	accounttest.Write(t, ben.Files, "/shared/trip/bens")
	must(t, h.Homes.Chmod("/shared/trip/private", 0o600))
	folder, bens := v.link("/shared/trip", ""), v.link("/shared/trip/bens", "")
	private, diary := v.link("/shared/trip/private", ""), v.link("/others/diary", "")
	v.stranger(http.StatusForbidden, "GET "+folder.Href+"private", "")
	v.wantServed(private.Href, "/shared/trip/private")
	for target, want := range map[string]string{"/shared/trip/?links": "[/shared/trip/ false /shared/trip/bens true]",
		"/shared/trip/sub/?links": "[/shared/trip/ false]", "/?mylinks": "[/shared/trip/bens true]", "/others/?links": "[]"} {
		got := []string{}
		for _, l := range ben.links(target) {
			if l.Maker == v.Account {
				got = append(got, fmt.Sprint(l.Href, " ", l.MayEnd))
			}
		}
		if slices.Sort(got); fmt.Sprint(got) != want {
			t.Errorf("ben's %s gives %s", target, got)
		}
	}
	ben.send(http.StatusForbidden, "POST /?endlink="+folder.Link.ID, "")
	ben.send(http.StatusNoContent, "POST /?endlink="+diary.Link.ID, "") // as for a link that does not exist
	v.wantServed(diary.Href, "/others/diary")
	must(t, h.Homes.Chmod("/shared/trip/bens", 0o600)) // which only suspends the link
	ben.send(http.StatusNoContent, "POST /?endlink="+bens.Link.ID, "")
	h.wantEnded(v, bens, "ben has ended it")
}

func (h *household) testLinksFollowTheAccount(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/account/a")
	made := v.link("/account/a", "")
	v.wantServed(made.Href, "/account/a")
	expect.Value(h.Accounts.Change(t.Context(), accountrpc.Change{Name: v.Account})) // as a change of its keys does
	v.wantServed(made.Href, "/account/a")
	expect.Value(h.Accounts.Change(t.Context(), accountrpc.Change{Name: v.Account, Password: []byte(accounttest.Password)}))
	v.wantGone(made.Href)
	h.wantEnded(h.visit(t, v.Account), made, "password")
}

func (h *household) testRefusedLinks(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/refusals/a", "/refusals/b")
	v.trash("/refusals/b")
	for _, form := range []string{"days=0", "days=367", "days=a+week", "password=short", "%"} {
		v.send(http.StatusBadRequest, "POST /refusals/a?link", form)
	}
	for _, name := range []string{"/", "/refusals", "/shared", v.trashDir("/refusals") + "/files", "/.dfs/snapshots"} {
		v.send(http.StatusBadRequest, "POST "+name+"?link", "")
	}
	v.send(http.StatusNotFound, "POST /refusals/missing?link", "")
	v.send(http.StatusForbidden, "POST /ben/a?link", "")
	v.send(http.StatusBadRequest, "POST /?endlink=../user/ben", "")
	v.wantGone(publiclink.Dir)
}

func (h *household) testLinksLeaveRoomForOthers(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/many/a")
	accounttest.Write(t, v.Files, "/many/busy/a", "/many/other/a")
	busy := v.link("/many/busy", "")
	visit, _, err := h.share.Accounts.Visit(t.Context(), share.Knock{From: share.Peer(""), Secret: busy.secret()})
	must(t, err)
	defer h.share.Accounts.Leave(visit)
	must(t, visit.Walks.Acquire(t.Context(), share.WalksMax))
	v.stranger(http.StatusTooManyRequests, "POST "+busy.Href+"?select", "a")
	v.stranger(http.StatusOK, "GET "+v.link("/many/other", "").Href+"?zip", "")
	for range share.VisitsMax + 1 {
		v.wantServed(v.link("/many/a", "").Href, "/many/a")
	}
}
