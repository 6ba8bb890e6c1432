package davd

import (
	"fmt"
	"net/http"
	"testing"
)

func (v visitor) wantUnfinished(top, want string) {
	v.Helper()
	var got []string
	for _, u := range decode[held](v, http.StatusOK, "GET "+top+"/?held").Uploads {
		got = append(got, fmt.Sprintf("%s %s %d/%d", u.ID[30:], u.Href, u.Stored, u.Size))
	}
	if fmt.Sprint(got) != want {
		v.Errorf("%s has the unfinished uploads %q in %s, want %s", v.Account, got, top, want)
	}
}

func (h *household) testOnlyOwnUploadsAreListed(t *testing.T) {
	h.Add(t, "uma")
	uma, ben := h.visit(t, "uma"), h.visit(t, "ben")
	first, second := uma.parted("/shared/a%20film%F6", 1), uma.parted("/shared/renamed", 2)
	first.wantStored("begin&size=6", 0)
	first.post(http.StatusNoContent, "part&at=0", "abc")
	uma.wantUnfinished("/shared", "[01 /shared/a%20film%F6 3/6]")
	uma.wantUnfinished("/uma", "[]")
	ben.send(http.StatusNotFound, "GET /uma/?held", "")
	uma.send(http.StatusNotFound, "GET /?held", "")

	must(t, h.Homes.Chmod("/shared/.dfs-uploads-70000/"+unfinishedNameOf(uma.User, first.id), 0o660)) // as a failed finish does
	ben.wantUnfinished("/shared", "[]")
	ben.parted("/shared/", 1).post(http.StatusNoContent, "discard", "")

	second.wantStored("begin&size=6&from="+first.id, 3)
	uma.wantUnfinished("/shared", "[02 /shared/renamed 3/6]")
	second.post(http.StatusNoContent, "part&at=3", "def")
	second.post(http.StatusCreated, "finish&size=6", "")
	uma.wantUnfinished("/shared", "[]")
	if _, err := uma.Files.Getxattr("/shared/renamed", uploadAttr); err == nil {
		t.Error("the finished file has the description of its upload")
	}
}
