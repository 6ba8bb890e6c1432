package browser

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"dfs/share/davd"
	"dfs/tests/harness"
	"dfs/tests/support/chromium"
	"dfs/tests/support/tier"
)

// TestAFamilysEvening works on a phone, behind a proxy that caps requests at 20 MB.
func TestAFamilysEvening(t *testing.T) {
	tier.Long(t)
	u := user{chromium.Start(t), newSiteWithoutShare(t)}
	share := u.Share(t, "--no-tls", "--prefix", "/dav", "--trusted-proxy", "127.0.0.1")
	certificate := filepath.Join(t.TempDir(), "nginx.pem")
	must(t, davd.KeepCertificate(certificate))
	u.relay = startRelay(t, harness.Nginx{Certificate: certificate, Upstream: share.WebDAV, BodyCap: "20000000"}.Start(t))
	u.url = "https://" + u.relay.Addr().String() + "/dav"
	camera := cameraFolder(t)
	want := harness.Hashes(t, camera)
	u.onPhone()
	u.become("anna")

	release := u.relay.holdUpload(t, func() { u.chooseFolder(camera) })
	share.Process().Kill()
	release()
	u.Await("#sending", waiting)
	release = u.relay.holdUpload(t, func() { share.Start(t) })
	u.busiestNode(t).Kill()
	release()
	u.uploaded("Uploaded 41 files")
	harness.SameTree(t, "the uploaded folder", want, harness.Hashes(t, u.path("anna/Camera")))
	u.hasNoUnfinishedUploads()

	u.enter("Filter or search", "img_0037")
	u.tap("Search subfolders for “img_0037”", photoName(37))
	u.await(`document.querySelector(".stage img")?.naturalWidth > 0`)
	u.Await(dialog+" h2", photoName(37))
	u.Navigate("back")

	u.visit("/anna/Camera")
	u.awaitThumbnail(photoName(0))
	u.selectRange(photoName(1), photoName(30))
	u.tap("Delete", "Delete")
	u.Await("#notice", "Deleted 30 files")
	equal(t, len(harness.Hashes(t, u.path("anna/Camera"))), len(want)-30)
	u.tap("Undo")
	u.Await("#notice", "Restored")
	harness.SameTree(t, "the restored folder", want, harness.Hashes(t, u.path("anna/Camera")))
	u.Await("#count", "41 files")
	u.checkErrors()
}

// cameraFolder has 40 small photos, and a film that exceeds the proxy's cap.
func cameraFolder(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "Camera")
	must(t, os.Mkdir(dir, 0o755))
	for i := range 40 {
		must(t, os.WriteFile(filepath.Join(dir, photoName(i)), []byte(landscape(t, i)), 0o644))
	}
	film := make([]byte, 40*mebibyte)
	_, _ = rand.NewChaCha8([32]byte{}).Read(film) // it does not fail
	must(t, os.WriteFile(filepath.Join(dir, "VID_0001.mp4"), film, 0o644))
	return dir
}
