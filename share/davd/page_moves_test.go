package davd

import (
	"math"
	"net/http"
	"testing"

	"dfs/internal/client/fileconn"
	"dfs/tests/support/accounttest"
)

// move sends the page's MOVE, and returns the headers for its Undo.
func (v visitor) move(from, to string) (undo []string) {
	v.Helper()
	reply := v.send(http.StatusCreated, "MOVE "+from+"?track=undo", "", "Destination: "+to, "Overwrite: F")
	return []string{"Destination: " + from, "Overwrite: F", "X-Moved: " + reply.Header().Get("X-Moved")}
}

func (h *household) testUndoTakesOnlyWhatWasMoved(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	const date = "X-OC-Mtime: 1000"
	anna.send(http.StatusCreated, "PUT /anna/note", "anna's", date)
	undo := anna.move("/anna/note", "/shared/note")
	ben.move("/shared/note", "/shared/aside")
	ben.send(http.StatusCreated, "PUT /shared/note", "ben's!", date)
	anna.send(http.StatusConflict, "MOVE /shared/note", "", undo...)
	ben.wantContent("/shared/note", "ben's!")

	accounttest.Write(t, anna.Files, "/anna/party/day/first")
	anna.send(http.StatusCreated, "MOVE /shared/party", "", anna.move("/anna/party", "/shared/party")...)
	undo = anna.move("/anna/party", "/shared/party")
	ben.send(http.StatusCreated, "PUT /shared/party/day/second", "ben's")
	anna.send(http.StatusConflict, "MOVE /shared/party", "", undo...)
	anna.send(http.StatusConflict, "MOVE /shared/party", "", "Destination: /anna/party", "X-Moved: unknown")
	ben.wantContent("/shared/party/day/second", "ben's")
}

func (h *household) testVersionsFollowAFile(t *testing.T) {
	anna := h.visit(t, "anna")
	must(t, anna.Files.MkdirAll("/anna/scans/done", 0o700))
	for _, content := range []string{"first", "second"} {
		anna.send(http.StatusCreated, "PUT /anna/scans/scan", content)
		h.snapshot(t, "scan-"+content)
	}
	anna.send(http.StatusCreated, "PUT /anna/scans/scan", "third")
	anna.move("/anna/scans/scan", "/anna/scans/tax")
	anna.wantHistory("/anna/scans/tax?versions", "[scan=first scan=second]")

	anna.send(http.StatusCreated, "PUT /anna/scans/scan", "another file")
	h.snapshot(t, "scan-third")
	anna.move("/anna/scans/tax", "/anna/scans/done/tax")
	anna.send(http.StatusCreated, "PUT /anna/scans/done/tax", "fourth")
	must(t, anna.Files.Rename("/anna/scans", "/anna/papers"))
	anna.wantHistory("/anna/papers/done/tax?versions", "[scan=first scan=second tax=third]")

	// A mount notes no former place, but keeps the inode.
	must(t, anna.Files.WriteFile("/anna/papers/scan", []byte("edited"), 0o600))
	must(t, anna.Files.Rename("/anna/papers/scan", "/anna/papers/bill"))
	anna.wantHistory("/anna/papers/bill?versions", "[scan=another file scan=first scan=second]")
}

func (h *household) testAFilesPrivatePast(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	folders := map[string]string{"home": "/anna/drafts", "closed": "/shared/closed", "unreadable": "/shared/open"}
	for name, folder := range folders {
		must(t, anna.Files.Mkdir(folder, 0o770))
		anna.send(http.StatusCreated, "PUT "+folder+"/"+name, "secret")
	}
	must(t, h.Homes.Chmod("/shared/closed", 0o700))
	must(t, h.Homes.Chmod("/shared/open/unreadable", 0o600))
	h.snapshot(t, "private-files")
	must(t, h.Homes.Chmod("/shared/closed", 0o770))
	must(t, h.Homes.Chmod("/shared/open/unreadable", 0o660))
	for name, folder := range folders {
		must(t, anna.Files.WriteFile(folder+"/"+name, []byte("for all"), 0o660))
		anna.move(folder+"/"+name, "/shared/was-"+name)
		ben.wantContent("/shared/was-"+name, "for all")
		anna.wantHistory("/shared/was-"+name+"?versions", "["+name+"=secret]")
		ben.wantHistory("/shared/was-"+name+"?versions", "[]")
	}
}

// Whoever may write a file can set its attribute through a mount.
func (h *household) testForgedPlaces(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	must(t, anna.Files.Mkdir("/anna/vault", 0o777))
	anna.send(http.StatusCreated, "PUT /anna/vault/will", "secret")
	ben.send(http.StatusCreated, "PUT /ben/forged", "old")
	h.snapshot(t, "forged-places")
	ben.send(http.StatusCreated, "PUT /ben/forged", "new")
	inodeOf := func(name string) uint64 {
		stat, err := h.Homes.Stat(name)
		must(t, err)
		return inode(stat)
	}
	const future = "2999-01-01T000000Z"
	for _, folder := range []uint64{inodeOf("/anna/vault"), inodeOf("/anna/vault/will"), inodeOf("/ben/forged"), inodeOf("/"),
		0, 1, 2, 1 << 30, 1<<fileconn.InoBits - 1, 1<<fileconn.InoBits | inodeOf("/anna/vault"), math.MaxUint64} {
		place := formerPlace{snapshot: future, folder: folder, nameHash: hashOfName("will")}
		must(t, ben.Files.Setxattr("/ben/forged", placesAttr, []byte(place.String()), 0))
		ben.wantHistory("/ben/forged?versions", "[forged=old]")
	}

	unknown := "\xff\x00\n\n" + future + " 1 ba7816bf later-field\nv2 1 ba7816bf\n"
	must(t, ben.Files.Setxattr("/ben/forged", placesAttr, []byte(unknown), 0))
	ben.move("/ben/forged", "/ben/moved")
	ben.wantHistory("/ben/moved?versions", "[forged=old]")
}
