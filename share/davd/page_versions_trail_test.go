package davd

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"testing"

	"dfs/internal/auth/account"
	"dfs/posixclient"
	"dfs/tests/support/accounttest"
)

func (h *household) snapshot(t *testing.T, name string) {
	t.Helper()
	_, err := h.Admin.CreateSnapshot(t.Context(), name)
	must(t, err)
}

func (v visitor) wantHistory(target, want string) {
	v.Helper()
	if got := fmt.Sprint(slices.Sorted(slices.Values(v.history(target)))); got != want {
		v.Errorf("%s shows %s %s, want %s", target, v.Account, got, want)
	}
}

func (h *household) testRenamedFolders(t *testing.T) {
	anna := h.visit(t, "anna")
	accounttest.Write(t, anna.Files, "/anna/2025/trip/first", "/anna/2025/trip/kept", "/anna/2025/rome/other", "/anna/2025/again/lost")
	h.snapshot(t, "trip")
	must(t, anna.Files.Remove("/anna/2025/trip/first"))
	must(t, anna.Files.RemoveAll("/anna/2025/rome"))
	must(t, anna.Files.Rename("/anna/2025/trip", "/anna/2025/rome"))
	anna.wantHistory("/anna/2025/rome/?deleted", "[first=/anna/2025/trip/first]")

	accounttest.Write(t, anna.Files, "/anna/2025/rome/second")
	h.snapshot(t, "rome")
	must(t, anna.Files.Remove("/anna/2025/rome/second"))
	must(t, anna.Files.RemoveAll("/anna/2025/again"))
	must(t, anna.Files.Rename("/anna/2025", "/anna/last"))
	must(t, anna.Files.MkdirAll("/anna/last/again", 0o700))
	must(t, anna.Files.MkdirAll("/anna/albums/italy", 0o700))
	must(t, anna.Files.Rename("/anna/last/rome", "/anna/albums/italy/best"))
	anna.send(http.StatusCreated, "PUT /anna/albums/italy/best/kept", "edited")
	anna.wantHistory("/anna/albums/italy/best/?deleted", "[first=/anna/2025/trip/first second=/anna/2025/rome/second]")
	anna.wantHistory("/anna/albums/italy/best/kept?versions", "[kept=/anna/2025/trip/kept]")
	anna.wantHistory("/anna/last/again/?deleted", "[lost=/anna/2025/again/lost]")
	anna.wantHistory("/anna/albums/italy/?deleted", "[]")
}

// The folder itself is always open to all. Only its place, and then its parent's permissions, keep ben out.
func (h *household) testAFoldersPrivatePast(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	must(t, h.Admin.RemoveQuota(t.Context(), account.Root+"/anna")) // or a move would copy
	home, err := h.Homes.Stat("/ben")
	must(t, err)
	bens, _ := posixclient.StatOf(home)
	plant := func(name string) { // only its owner finds a deleted file, so each account gets one
		must(t, anna.Files.WriteFile(name, []byte("text"), 0o644))
		must(t, anna.Files.WriteFile(name+"-ben", []byte("text"), 0o644))
		must(t, h.Homes.Chown(name+"-ben", int(bens.UID), -1))
		h.snapshot(t, path.Base(name))
		must(t, anna.Files.Remove(name))
		must(t, anna.Files.Remove(name+"-ben"))
	}
	must(t, anna.Files.Mkdir("/anna/gifts", 0o755))
	plant("/anna/gifts/secret")
	must(t, anna.Files.MkdirAll("/shared/box", 0o770))
	must(t, anna.Files.Rename("/anna/gifts", "/shared/box/gifts"))
	plant("/shared/box/gifts/public")
	must(t, h.Homes.Chmod("/shared/box", 0o700))
	plant("/shared/box/gifts/boxed")
	must(t, anna.Files.Rename("/shared/box/gifts", "/shared/presents"))
	must(t, h.Homes.Chmod("/shared/box", 0o770))
	anna.wantHistory("/shared/presents/?deleted", "[boxed=text public=text secret=text]")
	ben.wantHistory("/shared/presents/?deleted", "[public-ben=text]")
	ben.wantHistory("/shared/presents/secret-ben?versions", "[]")
}
