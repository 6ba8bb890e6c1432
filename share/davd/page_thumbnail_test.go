package davd

import (
	"bytes"
	"image"
	"image/gif"
	"net/http"
	"os"
	"strings"
	"testing"
)

// greyGIF has the same length for each side.
func greyGIF(t *testing.T, side int) []byte {
	var out bytes.Buffer
	must(t, gif.Encode(&out, image.NewGray(image.Rect(0, 0, side, side)), nil))
	return append(out.Bytes(), make([]byte, 2000-out.Len())...)
}

func (v visitor) wantThumbnail(name string, side int, headers ...string) (etag string) {
	v.Helper()
	reply := v.send(http.StatusOK, "GET "+name+"?thumbnail&v=1-2", "", headers...)
	config, format, err := image.DecodeConfig(reply.Body)
	if err != nil || config.Width != side || reply.Header().Get("Content-Type") != "image/"+format {
		v.Errorf("%s gives %d pixels, want %d: %v %v", name, config.Width, side, reply.Header(), err)
	}
	if got := reply.Header(); got.Get("Cache-Control") != "private, no-cache" || got.Get("Vary") != "Cookie" {
		v.Errorf("a browser may keep %s after a logout: %v", name, got)
	}
	return reply.Header().Get("ETag")
}

func (h *household) testThumbnails(t *testing.T) {
	const name = "/shared/picture.txt"
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	must(t, h.Homes.WriteFile(name, greyGIF(t, 8), 0o644))
	must(t, h.Homes.Chmod(name, 0o644))
	isKnown := "If-None-Match: " + anna.wantThumbnail(name, 8)
	ben.send(http.StatusNotModified, "GET "+name+"?thumbnail", "", isKnown)
	send(t, h.share, http.StatusUnauthorized, "GET "+name+"?thumbnail", "", isKnown)

	_, err := h.Admin.CreateSnapshot(t.Context(), "pictures")
	must(t, err)
	defer func() { must(t, h.Admin.RemoveSnapshot(t.Context(), "pictures")) }()
	before, err := h.Homes.Stat(name)
	must(t, err)
	f, err := h.Homes.Open(name, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.Write(greyGIF(t, 9))
	must(t, err)
	must(t, f.Close())
	must(t, h.Homes.Chtimes(name, before.ModTime(), before.ModTime()))
	anna.wantThumbnail(name, 9, isKnown)
	ben.wantThumbnail("/.dfs/snapshots/pictures"+name, 8)

	must(t, anna.Files.WriteFile("/anna/private.gif", greyGIF(t, 8), 0o644))
	isKnown = "If-None-Match: " + anna.wantThumbnail("/anna/private.gif", 8)
	ben.send(http.StatusForbidden, "GET /anna/private.gif?thumbnail", "")
	ben.send(http.StatusForbidden, "GET /anna/private.gif?thumbnail", "", isKnown)
	must(t, h.Homes.Chmod(name, 0o600))
	ben.send(http.StatusForbidden, "GET "+name+"?thumbnail", "")

	must(t, anna.Files.WriteFile("/anna/text.jpg", []byte("text"), 0o644))
	reply := anna.send(http.StatusUnsupportedMediaType, "GET /anna/text.jpg?thumbnail", "")
	if !strings.Contains(reply.Body.String(), "no JPEG") || reply.Header().Get("ETag") != "" {
		t.Errorf("the refusal is %q with %v", reply.Body, reply.Header())
	}
	anna.send(http.StatusConflict, "GET /anna/?thumbnail", "")
	anna.send(http.StatusNotFound, "GET /anna/missing.jpg?thumbnail", "")
}

func (h *household) testThumbnailsInTheTrash(t *testing.T, v visitor) {
	ben := h.visit(t, "ben")
	trashPicture := func(name string, mode os.FileMode) string {
		must(t, v.Files.WriteFile(name, greyGIF(t, 8), mode))
		must(t, h.Homes.Chmod(name, mode))
		entry := v.trash(name)
		line := "GET /" + entry.Top + "/?thumbnail=" + entry.ID
		if config, _, err := image.DecodeConfig(v.send(http.StatusOK, line, "").Body); err != nil || config.Width != 8 {
			t.Errorf("%s has a thumbnail of %d pixels: %v", name, config.Width, err)
		}
		return line
	}
	ben.send(http.StatusOK, trashPicture("/shared/open.gif", 0o660), "")
	private := trashPicture("/shared/private.gif", 0o600)
	ben.send(http.StatusForbidden, private, "")
	ben.send(http.StatusForbidden, private, "", "If-None-Match: "+v.send(http.StatusOK, private, "").Header().Get("ETag"))
	own := trashPicture("/pictures1/own.gif", 0o644)
	ben.send(http.StatusNotFound, own, "")
	ben.send(http.StatusNotFound, strings.Replace(own, "pictures1", "shared", 1), "")
	must(t, v.Files.Mkdir("/shared/restricted", 0o700))
	must(t, h.Homes.Chmod("/shared/restricted", 0o700))
	ben.send(http.StatusNotFound, trashPicture("/shared/restricted/readable.gif", 0o664), "")

	must(t, v.Files.WriteFile("/pictures1/live.gif", greyGIF(t, 8), 0o600))
	must(t, v.Files.Symlink("/pictures1/live.gif", "/shared/link.gif"))
	v.send(http.StatusNotFound, "GET /shared/?thumbnail="+v.trash("/shared/link.gif").ID, "")
	v.send(http.StatusBadRequest, "GET /pictures1/?thumbnail="+idOfKey("../../live.gif"), "")
	v.send(http.StatusConflict, "GET /shared/?thumbnail="+v.trash("/shared/restricted").ID, "")
	must(t, h.Homes.RemoveAll(v.trashDir("/shared")))
}
