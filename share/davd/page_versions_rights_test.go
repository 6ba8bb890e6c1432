package davd

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/internal/auth/account"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/posixclient"
	"dfs/share"
	"dfs/share/copytree"
	"dfs/tests/support/accounttest"
)

// wantOldHidden tries each way from the page to a file in a snapshot.
func (v visitor) wantOldHidden(snapshot, folder, name string) {
	v.Helper()
	old := "/.dfs/snapshots/" + snapshot + folder
	v.send(http.StatusForbidden, "GET "+old+name, "")
	v.send(http.StatusForbidden, "PROPFIND "+old+name, "", "Depth: 0")
	v.send(http.StatusForbidden, "COPY "+old+name, "", "Destination: /"+v.Account+"/taken")
	v.wantHistory(folder+name+"?versions", "[]")
	for _, target := range []string{folder + "?deleted", old + "?list", old + "?zip", old + "?search=" + name[1:]} {
		if got := v.send(http.StatusOK, "GET "+target, "").Body.String(); strings.Contains(got, name) {
			v.Errorf("%s shows %s the file", target, v.Account)
		}
	}
}

func TestRightsInSnapshots(t *testing.T) {
	t.Parallel()
	h, log := &household{Cluster: accounttest.Start(t, "anna", "ben")}, slog.New(slog.DiscardHandler)
	accounts, err := share.OpenAccounts(t.Context(), h.Target, time.Minute, fileconn.Privileges{}, log)
	must(t, err)
	t.Cleanup(accounts.Close)
	h.share = New(Options{Accounts: accounts, Log: log})
	t.Run("a move into a home", h.testAMoveIntoAHome)
	t.Run("own files in a deleted folder", h.testOwnFilesInADeletedFolder)
	t.Run("a folder leaves the homes", h.testAFolderLeavesTheHomes)
	t.Run("hard links", h.testHardLinks)
}

func (h *household) testAMoveIntoAHome(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/shared/post/letter", "/shared/post/card")
	h.snapshot(t, "post")
	ben.send(http.StatusOK, "GET /.dfs/snapshots/post/shared/post/letter", "")
	anna.send(http.StatusCreated, "MOVE /shared/post/letter", "", "Destination: /anna/letter")
	ben.wantOldHidden("post", "/shared/post/", "letter")
	anna.wantHistory("/shared/post/?deleted", "[letter=/shared/post/letter]")
	ben.send(http.StatusOK, "GET /.dfs/snapshots/post/shared/post/card", "")

	ben.send(http.StatusCreated, "PUT /shared/post/letter", "ben's own")
	ben.wantOldHidden("post", "/shared/post/", "letter")
	must(t, ben.Files.Rename("/shared/post/card", "/shared/post/letter"))
	ben.wantOldHidden("post", "/shared/post/", "letter")
}

func (h *household) testOwnFilesInADeletedFolder(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/shared/albums/rome/day/annas", "/shared/albums/diary/annas")
	accounttest.Write(t, ben.Files, "/shared/albums/rome/day/bens")
	h.snapshot(t, "albums")
	must(t, anna.Files.RemoveAll("/shared/albums/rome"))
	must(t, anna.Files.RemoveAll("/shared/albums/diary"))
	reply := ben.send(http.StatusOK, "GET /shared/albums/?deleted", "").Body.String()
	found := decode[history](ben, http.StatusOK, "GET /shared/albums/?deleted").Versions
	if len(found) != 1 || found[0].Name != "rome" || !strings.Contains(reply, `"withheld":true`) {
		t.Fatalf("ben finds %s", reply)
	}
	rome := found[0].Href
	reply = ben.send(http.StatusForbidden, "COPY "+rome, "", "Destination: /ben/rome").Body.String()
	if !strings.Contains(reply, "dfs snapshot undelete") {
		t.Errorf("the restore of a part is refused with %q", reply)
	}
	h.WantNames(t, "/ben", "")
	ben.send(http.StatusCreated, "COPY "+rome+"day/bens", "", "Destination: /ben/bens")

	for _, line := range []string{"GET " + rome + "day/?list", "PROPFIND " + rome + "day/", "GET " + rome + "?zip"} {
		status := map[bool]int{true: http.StatusOK, false: http.StatusMultiStatus}[line[0] == 'G']
		reply := ben.send(status, line, "", "Depth: 1").Body.String()
		if !strings.Contains(reply, "bens") || !strings.Contains(reply, "withheld") || strings.Contains(reply, "annas") {
			t.Errorf("%s gives %q", line, reply)
		}
	}
	if reply := ben.send(http.StatusOK, "GET "+rome+"day/?search=withheld", "").Body.String(); strings.Contains(reply, "withheld") {
		t.Errorf("a search finds %s", reply)
	}
	from := copytree.Path{FS: copytree.Cluster(ben.Files), Name: "/.dfs/snapshots/albums/shared/albums/rome"}
	err := copytree.Copy(t.Context(), []copytree.Path{from}, copytree.Path{FS: from.FS, Name: "/ben"},
		copytree.Options{Archive: true, Messages: io.Discard})
	if err == nil {
		t.Error("dfs cp succeeds with a part of the folder")
	}
	h.WantNames(t, "/ben/rome/day", "bens")
}

func (h *household) testAFolderLeavesTheHomes(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/shared/archive/file")
	h.snapshot(t, "archive")
	root, err := posixclient.Dial(t.Context(), h.Target.Addrs, posixclient.Options{Config: config.None})
	must(t, err)
	defer func() { must(t, root.Close()) }()
	must(t, root.Rename(account.Root+"/shared/archive", "/archive"))
	ben.send(http.StatusForbidden, "GET /.dfs/snapshots/archive/shared/archive/file", "")
	anna.send(http.StatusOK, "GET /.dfs/snapshots/archive/shared/archive/file", "")
}

// A link within the shared folder would also outlast the owner's move.
func (h *household) testHardLinks(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, anna.Files, "/shared/linked")
	for _, to := range []string{"/ben/link", "/shared/link"} {
		if err := ben.Files.Link("/shared/linked", to); !errors.Is(err, syscall.EPERM) {
			t.Errorf("ben links anna's file to %s: %v", to, err)
		}
	}
	must(t, anna.Files.Link("/shared/linked", "/shared/own"))
}
