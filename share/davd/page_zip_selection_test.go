package davd

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/share"
	"dfs/tests/support/accounttest"
)

func (v visitor) selectEntries(folder, lines string) (href string) {
	v.Helper()
	var reply struct{ Href string }
	must(v.T, json.Unmarshal(v.send(http.StatusOK, "POST "+folder+"?select", lines).Body.Bytes(), &reply))
	return reply.Href
}

func (h *household) testZipOfASelection(t *testing.T) {
	const dir = "/ben/some/"
	ben := h.visit(t, "ben")
	ben.share = New(Options{Accounts: h.share.Accounts, Log: h.share.Log, ReadOnly: true})
	accounttest.Write(t, ben.Files, dir+"A", dir+"a", dir+"left", dir+"all/1", dir+"all/2", dir+"part/x\n\xf6", dir+"part/left")
	accounttest.Write(t, h.Homes, dir+"closed/secret")
	must(t, ben.Files.Symlink("all", dir+"link"))
	href := ben.selectEntries(dir, "a\r\nA\na\n\nall/1\nall/\nall/1\npart/x%0A%F6\ngone\nlink/1\nleft/below\nclosed/secret")
	ben.send(http.StatusOK, "HEAD "+href, "")
	got := unzip(t, ben.send(http.StatusOK, "GET "+href, "").Body.Bytes())
	if !strings.HasSuffix(got[omissionsName], "\n\nsome/closed/secret\nsome/gone\nsome/left\nsome/link\n") {
		t.Errorf("the omissions are %q", got[omissionsName])
	}
	delete(got, omissionsName)
	want := map[string]string{"some/": "", "some/A": dir + "A", "some/a (2)": dir + "a", "some/closed/": "",
		"some/all/": "", "some/all/1": dir + "all/1", "some/all/2": dir + "all/2",
		"some/part/": "", "some/part/x%0A%F6": dir + "part/x\n\xf6"}
	if !maps.Equal(got, want) {
		t.Errorf("the zip has %q", got)
	}
	ben.send(http.StatusNotFound, "GET "+strings.Replace(href, "some/", "", 1), "")
	ben.send(http.StatusForbidden, "POST "+dir+"?trash&select", "a")
	must(t, ben.Walks.Acquire(t.Context(), share.WalksMax))
	defer ben.Walks.Release(share.WalksMax)
	ben.send(http.StatusTooManyRequests, "GET "+href, "")
}

func (h *household) testBadSelections(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	for _, lines := range []string{"", "\n", "..", "a\n%2E%2E%2Fanna", "/anna", "a//b", ".", "%zz", "a%00", strings.Repeat("x", 256)} {
		ben.send(http.StatusBadRequest, "POST /ben/?select", lines)
	}
	ben.send(http.StatusRequestEntityTooLarge, "POST /ben/?select", strings.Repeat("a\n", selectionBytesMax/2+1))
	ben.send(http.StatusNotFound, "POST /ben/missing/?select", "a")
	ben.send(http.StatusNotFound, "GET /ben/?selection=unknown", "")
	anna.send(http.StatusNotFound, "GET "+ben.selectEntries("/shared/", "a"), "")

	accounttest.Write(t, anna.Files, "/anna/selected")
	got := unzip(t, ben.send(http.StatusOK, "GET "+ben.selectEntries("/", "anna/selected"), "").Body.Bytes())
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, []string{omissionsName, "home/", "home/anna/"}) {
		t.Errorf("ben gets %q", names)
	}
}

func TestSelectionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s selections
		want := func(account, id string, isKept bool) {
			t.Helper()
			if _, ok := s.find(account, "/", id); ok != isKept {
				t.Errorf("the selection is kept: %t", ok)
			}
		}
		other := s.add("ben", "/", "a")
		var ids []string
		for range selectionsMax + 1 {
			ids = append(ids, s.add("anna", "/", "a"))
		}
		want("anna", ids[0], false)
		want("anna", ids[1], true)
		large := s.add("anna", "/", strings.Repeat("a", selectionBytesMax))
		want("anna", ids[selectionsMax], false)
		time.Sleep(selectionLife - time.Second)
		want("anna", large, true)
		want("ben", other, true)
		time.Sleep(2 * time.Second)
		want("anna", large, false)
	})
}
