package browser

import (
	"fmt"
	"os"
	"path/filepath"

	"dfs/tests/harness"
	"dfs/tests/support/chromium"
)

func testDrop(u user) {
	t := u.T
	tree := filepath.Join(t.TempDir(), "trip")
	must(t, os.MkdirAll(tree+"/day 1/empty", 0o755))
	must(t, os.WriteFile(tree+"/day 1/100% #1?.txt", nil, 0o644))
	for i := range 101 { // Chromium reads a directory in parts of 100
		must(t, os.WriteFile(fmt.Sprint(tree, "/", i), fmt.Append(nil, i), 0o644))
	}
	u.write(t, "anna/drop/trip/day 1/", "")
	u.visit("/anna/drop")
	u.Drop(tree, local(t, "single.txt", "single"))
	u.uploaded("Uploaded 103 files")
	u.sees("trip", "single.txt")
	harness.SameTree(t, "the dropped folder", harness.Hashes(t, tree), harness.Hashes(t, u.path("anna/drop/trip")))
	u.lists(t, "anna/drop/trip/day 1/empty")

	u.write(t, "anna/drop/day 1", "a file")
	u.Drop(tree + "/day 1")
	u.uploaded("Uploaded 0 of 1 file", "A file has the name of this folder")
	u.holds(t, "anna/drop/day 1", "a file")

	u.press("All files")
	u.in("/")
	u.Drop(tree)
	u.Await("#notice", "cannot upload to this folder")
}

func testExistingNames(u user) {
	t := u.T
	var files []string
	for _, name := range []string{"a.txt", "b.txt", "c.txt", "d.txt"} {
		u.write(t, "anna/existing/"+name, "old")
		files = append(files, local(t, name, "the new one"))
	}
	u.visit("/anna/existing")
	u.Choose(files...)
	u.Await(dialog, "“a.txt” exists already", "3 B", "11 B")
	u.inspect("conflict")
	u.press("Skip")
	u.Await(dialog, "b.txt")
	u.press("Replace")
	u.Await(dialog, "c.txt")
	u.press("Do the same for the other files", "Keep both")
	u.uploaded("Uploaded 3 of 4 files", "Skipped", "Uploaded as “d (new).txt”")
	for name, want := range map[string]string{"a.txt": "old", "b.txt": "the new one", "c.txt": "old", "c (new).txt": "the new one",
		"d.txt": "old", "d (new).txt": "the new one"} {
		u.holds(t, "anna/existing/"+name, want)
	}

	u.write(t, "anna/existing/Büro.txt", "old")
	u.Choose(local(t, "Bu\u0308ro.txt", "from a Mac"))
	u.press("Replace")
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/existing/Büro.txt", "from a Mac")

	release := u.relay.holdUpload(t, func() { u.Choose(local(t, "late.bin", large)) })
	u.write(t, "anna/existing/late.bin", "came first")
	release()
	u.Await(dialog, "“late.bin” exists already")
	u.press("Skip")
	u.uploaded("Uploaded 0 of 1 file")
	u.holds(t, "anna/existing/late.bin", "came first")
}

// replaceHeld starts to replace a file, and returns in the midst of the upload.
func (u user) replaceHeld(files ...string) (release func()) {
	return u.relay.holdUpload(u.T, func() {
		u.Choose(files...)
		u.press("Replace")
	})
}

// cancelHeld cancels an upload that is held back. It returns when the page has asked the share about the outcome.
func (u user) cancelHeld() {
	chromium.Evaluate[bool](u.Browser, `performance.clearResourceTimings(), true`)
	u.press("Cancel")
	u.await(`performance.getEntriesByType("resource").some(({ name }) => name.endsWith("?busy"))`)
}

// The last bytes are in the sockets already, so the share stores the file in spite of the cancellation.
func testLateCancellation(u user) {
	t := u.T
	u.write(t, "anna/late/photo.jpg", "old")
	u.visit("/anna/late")
	photo := large[:heldAfterBytes+16<<10]
	release := u.replaceHeld(local(t, "photo.jpg", photo))
	u.await(`document.querySelector("#sending progress").value === 1`)
	u.cancelHeld()
	release()
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/late/photo.jpg", photo)
}

func testInterruptedUpload(u user) {
	t := u.T
	u.write(t, "anna/interrupted/film.bin", "old")
	u.visit("/anna/interrupted")
	film := local(t, "film.bin", large)
	release := u.replaceHeld(film)
	u.await(`document.querySelector("#sending progress").value > 0`)
	u.inspect("uploading")
	u.press("Cancel")
	release()
	u.uploaded("Uploaded 0 of 1 file", "cancelled. The existing file is unchanged")
	u.hasNoUnfinishedUploads()

	release = u.replaceHeld(film)
	u.relay.disconnect()
	release()
	u.Await("#sending", waiting)
	u.inspect("interrupted")
	u.lists(t, "anna/interrupted", "film.bin")
	u.holds(t, "anna/interrupted/film.bin", "old")

	u.relay.isDown.Store(false)
	u.uploaded("Uploaded 1 file")
	u.holds(t, "anna/interrupted/film.bin", large)
}

func testQuota(u user) {
	t := u.T
	u.write(t, "ben/film.bin", "old")
	u.become("ben")
	u.Await("#quota", "free of 32 MiB")
	film := local(t, "film.bin", large)

	// The space runs out during the upload, so the share refuses it before its end.
	release := u.replaceHeld(film)
	u.write(t, "ben/other.bin", large)
	u.mount.Sync()
	release()
	u.uploaded("not enough space", "The existing file is unchanged")

	u.Choose(film, local(t, "small.txt", "fits"))
	u.press("Replace")
	u.Await("#uploads", "Uploaded 1 of 2 files", "not enough space", "needs 24 MiB", "The existing file is unchanged")
	u.sees("film.bin", "other.bin", "small.txt")
	u.inspect("quota")
	u.holds(t, "ben/film.bin", "old")
}
