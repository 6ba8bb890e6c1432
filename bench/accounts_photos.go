package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"

	"dfs/tests/support/chromium"
)

const (
	folderPhotos = 2000
	// screenFiles is more than the page loads for its first screen. The other photos are hard links.
	screenFiles = 64
	linkMbits   = 200

	albumUsers = 10
	// crowdFiles is how many thumbnails each of those users loads, and crowdAtOnce a browser's number of connections.
	crowdFiles  = 12
	crowdAtOnce = 6
)

// untilThumbnails gives the milliseconds from the start of the navigation to the frame in which each tile on the screen
// has its thumbnail. The script runs before the page's own.
const untilThumbnails = `window.firstScreen = new Promise((resolve) => {
	const observer = new MutationObserver(() => {
		let tiles = 0;
		for (const tile of document.querySelectorAll("#entries.grid .tile")) {
			if (tile.getBoundingClientRect().top >= innerHeight) break;
			if (!tile.querySelector("img")?.naturalWidth) return;
			tiles++;
		}
		if (tiles === 0) return;
		observer.disconnect();
		requestAnimationFrame(() => setTimeout(() => resolve({tiles, millis: performance.now()})));
	});
	observer.observe(document, {subtree: true, childList: true});
})`

// album is a folder of photos in a home.
type album struct {
	account int
	folder  string
	photo   []byte
	files   int // how many of its first photos are files of their own
}

func photoName(i int) string { return fmt.Sprintf("IMG_%04d.jpg", i) }

// fillAlbum relies on the share to tell pictures apart by their inodes, not by their content.
func (h *household) fillAlbum(a album) error {
	dir := filepath.Join(h.home(a.account), a.folder)
	err := os.Mkdir(dir, 0o755)
	for i := 0; i < folderPhotos && err == nil; i++ {
		if name := filepath.Join(dir, photoName(i)); i < a.files {
			err = os.WriteFile(name, a.photo, 0o644)
		} else {
			err = os.Link(filepath.Join(dir, photoName(a.files-1)), name)
		}
	}
	return err
}

// benchPhotos opens folders of photos in Chromium, with and without previews in their EXIF data.
func benchPhotos(c config) (r []result, err error) {
	h := &household{shareFarm: newShareFarm(c, "photos")}
	defer func() { err = cmp.Or(err, h.close()) }()
	plain, err := syntheticPhoto(photoOf12Megapixels)
	if err != nil {
		return nil, err
	}
	previewed, err := withPreview(plain)
	if err != nil {
		return nil, err
	}
	albums := []album{{folder: "with", photo: previewed, files: screenFiles}, {folder: "without", photo: plain, files: screenFiles}}
	if err := h.startWithAlbums(1, albums); err != nil {
		return nil, err
	}
	browser, err := launchOnSlowLink(h.dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, browser.Close()) }()
	for _, a := range albums {
		rows, err := h.visitAlbum(browser, a)
		if err != nil {
			return r, fmt.Errorf("%s previews: %w", a.folder, err)
		}
		r = append(r, rows...)
	}
	return r, nil
}

func (h *household) startWithAlbums(accounts int, albums []album) error {
	if err := h.start(accounts); err != nil {
		return err
	}
	for _, a := range albums {
		if err := h.fillAlbum(a); err != nil {
			return err
		}
	}
	return h.unmount(h.mounts[0])
}

// launchOnSlowLink starts a browser with a laptop's window, which limits its own rate.
func launchOnSlowLink(dir string) (*chromium.Session, error) {
	browser, err := chromium.Launch(dir)
	if err != nil {
		return nil, err
	}
	const bytesPerSecond = linkMbits * 1e6 / 8
	err = cmp.Or(
		browser.DevTools("Emulation.setDeviceMetricsOverride",
			chromium.Object{"width": 1280, "height": 800, "deviceScaleFactor": 1, "mobile": false}),
		browser.DevTools("Network.enable", chromium.Object{}),
		browser.DevTools("Network.emulateNetworkConditions", chromium.Object{"offline": false, "latency": 0,
			"downloadThroughput": bytesPerSecond, "uploadThroughput": bytesPerSecond}),
		browser.DevTools("Page.addScriptToEvaluateOnNewDocument", chromium.Object{"source": untilThumbnails}))
	if err != nil {
		return nil, cmp.Or(err, browser.Close())
	}
	return browser, nil
}

// visitAlbum starts a new share on a new port for each round, so that neither it nor the browser has a thumbnail.
func (h *household) visitAlbum(browser *chromium.Session, a album) (r []result, _ error) {
	var millis [2][]float64 // by visit
	var screen struct {
		Tiles  int
		Millis float64
	}
	for range h.c.rounds {
		if err := cmp.Or(syscall.Kill(h.pid, syscall.SIGKILL), h.startShare(), h.logInBrowser(browser)); err != nil {
			return nil, err
		}
		for visit := range millis {
			err := cmp.Or(browser.Open(h.davOf(a.account).url+"/"+a.folder+"/"),
				browser.Evaluate("window.firstScreen", &screen), browser.Open("about:blank"))
			if err != nil {
				return nil, err
			}
			millis[visit] = append(millis[visit], screen.Millis)
		}
	}
	if screen.Tiles > a.files {
		return nil, fmt.Errorf("the screen has %d photos, of which only %d differ", screen.Tiles, a.files)
	}
	download := float64(screen.Tiles*len(a.photo)) * 8 / (linkMbits * 1e3)
	for i, visit := range []struct {
		name     string
		ratioMax float64
	}{{"first", 1}, {"second", 0.2}} {
		ratio := median(millis[i]) / download
		r = append(r, result{
			name:  fmt.Sprintf("the first screen of %d photos %s previews, %s visit", folderPhotos, a.folder, visit.name),
			value: fmt.Sprintf("%.0f ms = %.2f x (%.0f)", median(millis[i]), ratio, millis[i]),
			against: fmt.Sprintf("its %d photos of %.1f MiB at %d Mbit/s: %.0f ms",
				screen.Tiles, float64(len(a.photo))/mebi, linkMbits, download),
			bound: fmt.Sprintf("at most %.1f x", visit.ratioMax), met: ratio <= visit.ratioMax,
		})
	}
	return r, nil
}

// benchPhotoMemory uses photos without previews, which take the most memory. The second figure includes the first.
func benchPhotoMemory(c config) (r []result, err error) {
	h := &household{shareFarm: newShareFarm(c, "photomemory")}
	defer func() { err = cmp.Or(err, h.close()) }()
	var albums []album
	for _, kind := range []struct {
		shape photoShape
		files int
	}{{photoOf12Megapixels, crowdFiles}, {photoOf50Megapixels, 1}} {
		photo, err := syntheticPhoto(kind.shape)
		if err != nil {
			return nil, err
		}
		for i := range albumUsers {
			albums = append(albums, album{account: i, folder: fmt.Sprint(kind.shape.megapixels()), photo: photo, files: kind.files})
		}
	}
	if err := h.startWithAlbums(albumUsers, albums); err != nil {
		return nil, err
	}
	for together := range slices.Chunk(albums, albumUsers) {
		var group errgroup.Group
		for _, a := range together {
			group.Go(func() error { return h.loadThumbnails(a) })
		}
		if err := group.Wait(); err != nil {
			return r, err
		}
		peak, err := route{pid: h.pid}.peakBytes()
		if err != nil {
			return r, err
		}
		r = append(r, result{
			name: fmt.Sprintf("a share's peak resident memory while %d users open folders of %d photos of %s megapixels",
				albumUsers, folderPhotos, together[0].folder),
			value: fmt.Sprintf("%d MiB", peak>>20),
			bound: fmt.Sprintf("under %d MiB", shareMemoryMax>>20), met: peak < shareMemoryMax})
	}
	return r, nil
}

// loadThumbnails sends the requests of the page.
func (h *household) loadThumbnails(a album) error {
	dav := h.davOf(a.account)
	if err := dav.send("GET", a.folder+"/?list", nil, 0, io.Discard); err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(crowdAtOnce)
	for i := range crowdFiles {
		group.Go(func() error { return dav.send("GET", a.folder+"/"+photoName(i)+"?thumbnail", nil, 0, io.Discard) })
	}
	return group.Wait()
}
