package davd

import (
	"fmt"
	"net/http"
	"os"
	"testing"
)

func (v visitor) wantUnfinished(top, want string) {
	v.Helper()
	var got []string
	for _, u := range decode[hiddenUsage](v, http.StatusOK, "GET "+top+"/?usage").Uploads {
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
	ben.send(http.StatusNotFound, "GET /uma/?usage", "")
	uma.send(http.StatusNotFound, "GET /?usage", "")

	must(t, h.Homes.Chmod("/shared/.dfs-uploads-70000/"+unfinishedNameOf(uma.User, first.id), 0o660)) // as a failed finish does
	ben.wantUnfinished("/shared", "[]")
	ben.parted("/shared/", 1).post(http.StatusNoContent, "discard", "")

	second.wantStored("begin&size=6&from="+first.id, 3)
	uma.wantUnfinished("/shared", "[02 /shared/renamed 3/6]")
	second.post(http.StatusNoContent, "part&at=3", "def")
	f, err := uma.Files.Open("/shared/.dfs-uploads-70000/"+unfinishedNameOf(uma.User, second.id), os.O_RDONLY, 0)
	must(t, err)
	err = withoutDescription(f, func() error {
		uma.wantUnfinished("/shared", "[]")
		return os.ErrExist
	})
	if err != os.ErrExist {
		t.Errorf("a failure to name the file gives %v", err)
	}
	must(t, f.Close())
	uma.wantUnfinished("/shared", "[02 /shared/renamed 6/6]")
	second.post(http.StatusCreated, "finish&size=6", "")
	uma.wantUnfinished("/shared", "[]")
	if _, err := uma.Files.Getxattr("/shared/renamed", uploadAttr); err == nil {
		t.Error("the finished file has the description of its upload")
	}
}

// Every account can put files into the shared folder's hidden directory, and can compute their names.
func (h *household) testPlantedUploads(t *testing.T) {
	h.Add(t, "vera")
	vera, ben := h.visit(t, "vera"), h.visit(t, "ben")
	own := vera.parted("/shared/film", 1)
	own.wantStored("begin&size=6", 0)
	own.post(http.StatusNoContent, "part&at=0", "abc")
	fileOf := func(id string) string { return "/shared/.dfs-uploads-70000/" + unfinishedNameOf(vera.User, id) }
	if got, err := vera.Files.Getxattr(fileOf(own.id), uploadAttr); string(got) != own.id+" 6 /shared/film" {
		t.Errorf("the stored form is %q: %v", got, err)
	}

	id := func(n int) string { return fmt.Sprintf("%032x", n) }
	plant := func(owner visitor, id, rest string) {
		must(t, owner.Files.WriteFile(fileOf(id), nil, 0o660))
		t.Cleanup(func() { must(t, owner.Files.Unlink(fileOf(id))) })
		must(t, owner.Files.Chmod(fileOf(id), 0o660))
		must(t, ben.Files.Setxattr(fileOf(id), uploadAttr, []byte(id+" "+rest), 0))
	}
	plant(ben, id(2), "6 /vera/diary")
	plant(vera, id(3)+"&trash", "6 /vera/diary") // as if Ben had renamed a shared file of hers
	plant(vera, id(4), "6 /shared/film later-field")
	plant(vera, id(5), "-6 /shared/film")
	plant(vera, id(6), "6 film")
	plant(vera, id(7), "\xff\x00")
	vera.wantUnfinished("/shared", "[01 /shared/film 3/6]")

	// Others may have a file of the shared folder open, so a private upload does not continue it.
	private := vera.parted("/vera/diary", 8)
	private.wantStored("begin&size=6&from="+own.id, 0)
	private.post(http.StatusNoContent, "discard", "")
	own.post(http.StatusNoContent, "discard", "")
}
