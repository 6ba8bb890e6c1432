package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/internal/auth/account"
	"dfs/internal/base/chans"
	"dfs/tests/support/chromium"
)

const (
	uploadedPhotos     = 200
	uploadedPhotoBytes = 3 << 20
	uploadRatioMin     = 0.85

	filmBytes = 305e6
	// filmCutBytes lies just after the start of a part, where a cut costs the most.
	filmCutBytes    = 196 << 20
	resentBytesMax  = 16 << 20
	uploadWait      = 5 * time.Minute
	cutLinkSilence  = 300 * time.Millisecond
	uploadPollEvery = 20 * time.Second // below the driver's limit for a script
)

// untilUploaded gives the panel's summary, and the seconds since the files were chosen.
const untilUploaded = `window.uploaded = new Promise((resolve) => {
	let start;
	addEventListener("change", () => { start = performance.now(); }, true);
	const heading = document.querySelector("#uploads h2");
	new MutationObserver(() => {
		const summary = heading.textContent;
		if (summary.startsWith("Uploaded")) resolve({summary, seconds: (performance.now() - start) / 1000});
	}).observe(heading, {childList: true});
}), true`

// uploader is a household with a browser that is logged in.
type uploader struct {
	*household
	browser *chromium.Session
}

// benchUploads measures the page's uploads: their rate, and what an interruption costs.
func benchUploads(c config) (r []result, err error) {
	h := &household{shareFarm: newShareFarm(c, "uploads")}
	defer func() { err = cmp.Or(err, h.close()) }()
	if err := h.start(1); err != nil {
		return nil, err
	}
	if err := h.logIn("one", "--role", "client", "--uid", fmt.Sprint(account.FirstUID), "--subtree", account.Root); err != nil {
		return nil, err
	}
	u := uploader{household: h}
	if u.browser, err = chromium.Launch(h.dir); err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, u.browser.Close()) }()
	if err := h.logInBrowser(u.browser); err != nil {
		return nil, err
	}
	for _, measure := range []func() (result, error){
		u.comparePhotos,
		func() (result, error) { return u.interruptFilm("a cut", func() error { return nil }) },
		func() (result, error) { return u.interruptFilm("a restart of the share", h.killAndRestartShare) },
	} {
		row, err := measure()
		if err != nil {
			return r, err
		}
		r = append(r, row)
	}
	return r, nil
}

func (h *household) killAndRestartShare() error {
	return cmp.Or(syscall.Kill(h.pid, syscall.SIGKILL), h.startShare())
}

// localFiles makes a directory of files with random content.
func (u uploader) localFiles(name string, count int, bytes int64) (dir string, files []string, _ error) {
	dir = filepath.Join(u.dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, err
	}
	for i := range count {
		f, err := os.Create(filepath.Join(dir, fmt.Sprintf("IMG_%04d.bin", i)))
		if err != nil {
			return "", nil, err
		}
		_, err = io.CopyN(f, rand.Reader, bytes)
		if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
			return "", nil, err
		}
		files = append(files, f.Name())
	}
	return dir, files, nil
}

// The uploads go to this folder of the account's home.
const uploadFolder = "uploaded"

func (u uploader) copyCommand(from, to string) error {
	return execute(u.c.dfs, "cp", "-r", "--config", u.configOf("one"), from, to)
}

func (u uploader) remoteFolder() string { return "dfs:/" + accountName(0) + "/" + uploadFolder }

// choose opens a new folder in the page at an address, and starts an upload.
func (u uploader) choose(address string, files []string) error {
	var chooser map[string]string
	if err := cmp.Or(u.davOf(0).send("MKCOL", uploadFolder, nil, 0, io.Discard),
		u.browser.Open("https://"+address+"/"+accountName(0)+"/"+uploadFolder+"/"),
		u.browser.Evaluate("window.usable", new(float64)), u.browser.Evaluate(untilUploaded, new(bool)),
		u.browser.Evaluate(`document.querySelector("#chooser")`, &chooser)); err != nil {
		return err
	}
	for _, id := range chooser {
		return u.browser.Do("POST", "/element/"+id+"/value", chromium.Object{"text": strings.Join(files, "\n")}, nil)
	}
	return errors.New("the page has no file input")
}

// awaitUpload returns the upload's duration.
func (u uploader) awaitUpload(files int) (seconds float64, _ error) {
	poll := fmt.Sprintf("Promise.race([window.uploaded, new Promise((resolve) => setTimeout(resolve, %d, {}))])",
		uploadPollEvery.Milliseconds())
	var end struct {
		Summary string
		Seconds float64
	}
	for deadline := time.Now().Add(uploadWait); end.Summary == "" && time.Now().Before(deadline); {
		if err := u.browser.Evaluate(poll, &end); err != nil {
			return 0, err
		}
	}
	if !strings.HasPrefix(end.Summary, fmt.Sprintf("Uploaded %d file", files)) {
		return 0, fmt.Errorf("the upload of %d files ends with %q", files, end.Summary)
	}
	return end.Seconds, nil
}

// checkAndRemove compares the uploaded folder with its source.
func (u uploader) checkAndRemove(source string) error {
	back := filepath.Join(u.dir, "back")
	return cmp.Or(u.copyCommand(u.remoteFolder(), back), execute("diff", "-rq", source, back), os.RemoveAll(back),
		u.davOf(0).send("DELETE", uploadFolder, nil, 0, io.Discard))
}

// comparePhotos lets the page and dfs cp take turns at going first. The ratio is the median of the rounds' ratios.
func (u uploader) comparePhotos() (result, error) {
	dir, photos, err := u.localFiles("photos", uploadedPhotos/int(u.c.shrink), uploadedPhotoBytes)
	if err != nil {
		return result{}, err
	}
	ways := [2]func() (float64, error){
		func() (float64, error) {
			if err := u.choose(u.webdav, photos); err != nil {
				return 0, err
			}
			return u.awaitUpload(len(photos))
		},
		func() (float64, error) {
			start := time.Now()
			err := u.copyCommand(dir, u.remoteFolder())
			return time.Since(start).Seconds(), err
		},
	}
	var rates [2][]float64
	var ratios []float64
	for round := range u.c.rounds {
		for _, i := range []int{round % 2, 1 - round%2} {
			seconds, err := ways[i]()
			if err := cmp.Or(err, u.checkAndRemove(dir)); err != nil {
				return result{}, err
			}
			rates[i] = append(rates[i], float64(len(photos)*uploadedPhotoBytes)/1e6/seconds)
		}
		ratios = append(ratios, rates[0][round]/rates[1][round])
	}
	return result{
		name: fmt.Sprintf("%d photos of 3 MiB, uploaded from Chromium", len(photos)),
		value: fmt.Sprintf("%.0f MB/s = %.2f x (%.2f to %.2f)",
			median(rates[0]), median(ratios), slices.Min(ratios), slices.Max(ratios)),
		against: fmt.Sprintf("dfs cp: %.0f MB/s", median(rates[1])),
		bound:   fmt.Sprintf("at least %.2f x", uploadRatioMin), met: median(ratios) >= uploadRatioMin,
	}, os.RemoveAll(dir)
}

// interruptFilm cuts the link in the midst of a large upload, and calls meanwhile before the link comes back.
func (u uploader) interruptFilm(what string, meanwhile func() error) (result, error) {
	size := filmBytes / u.c.shrink
	dir, film, err := u.localFiles("film", 1, size)
	if err != nil {
		return result{}, err
	}
	listener, err := net.Listen("tcp", u.host+":0")
	if err != nil {
		return result{}, err
	}
	defer func() { _ = listener.Close() }()
	link := &cutLink{cutAtBytes: filmCutBytes / u.c.shrink, cut: make(chan struct{})}
	link.share.Store(new(u.webdav))
	go link.serve(listener)
	if err := u.choose(listener.Addr().String(), film); err != nil {
		return result{}, err
	}
	select {
	case <-link.cut:
	case <-time.After(uploadWait):
		return result{}, errors.New("the upload did not reach the cut")
	}
	if err := meanwhile(); err != nil {
		return result{}, err
	}
	link.share.Store(new(u.webdav))
	if _, err := u.awaitUpload(1); err != nil {
		return result{}, err
	}
	resent := link.sentBytes.Load() - size
	return result{
		name:    fmt.Sprintf("bytes sent twice after %s, with all headers", what),
		value:   fmt.Sprintf("%.1f MiB", float64(resent)/(1<<20)),
		against: fmt.Sprintf("an upload of %d MB, cut at %d MB", size/1e6, link.cutAtBytes/1e6),
		bound:   fmt.Sprintf("at most %d MiB", resentBytesMax>>20), met: resent <= resentBytesMax,
	}, cmp.Or(u.checkAndRemove(dir), os.RemoveAll(dir))
}

// cutLink passes a browser's connections to a share, counts what the browser sends, and fails once.
type cutLink struct {
	share      atomic.Pointer[string] // its address; nil while the link is down
	cutAtBytes int64
	cut        chan struct{} // closed when the link goes down
	sentBytes  atomic.Int64
}

func (l *cutLink) serve(listener net.Listener) {
	for browser, err := listener.Accept(); err == nil; browser, err = listener.Accept() {
		go l.pass(browser)
	}
}

// pass takes in the rest of the request that is cut, and loses it, as a proxy may.
func (l *cutLink) pass(browser net.Conn) {
	defer func() { _ = browser.Close() }()
	address := l.share.Load()
	if address == nil {
		return
	}
	share, err := net.Dial("tcp", *address)
	if err != nil {
		return
	}
	defer func() { _ = share.Close() }()
	if !chans.Closed(l.cut) {
		go func() { // the cut also ends the connections that are idle
			<-l.cut
			_ = share.Close()
		}()
	}
	go func() {
		_, _ = io.Copy(browser, share)
		_ = browser.SetReadDeadline(time.Now().Add(cutLinkSilence))
	}()
	for buffer := make([]byte, 256<<10); ; {
		n, err := browser.Read(buffer)
		if err != nil {
			return
		}
		if total := l.sentBytes.Add(int64(n)); total >= l.cutAtBytes && total-int64(n) < l.cutAtBytes {
			l.share.Store(nil)
			close(l.cut)
		}
		if isUp := l.share.Load() == address; isUp {
			_, _ = share.Write(buffer[:n]) // the copy above notices a failure
		} else {
			_ = browser.SetReadDeadline(time.Now().Add(cutLinkSilence))
		}
	}
}
