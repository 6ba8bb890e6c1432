package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"dfs/tests/support/chromium"
)

const (
	folderNames       = 10_000
	folderSlowdownMax = 2.0
)

// untilUsable gives the milliseconds from the start of the navigation to the frame that shows the folder's first rows.
// The script runs before the page's own.
const untilUsable = `window.usable = new Promise((resolve) => {
	new MutationObserver(() => {
		if (document.body?.dataset.ready) requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
	}).observe(document, {subtree: true, attributeFilter: ["data-ready"]});
})`

// openLargeFolder compares a load of the page in Chromium with a PROPFIND of the same folder.
func (h *household) openLargeFolder() (_ result, err error) {
	names := folderNames / int(h.c.shrink)
	if err := h.fillFolder("large", names); err != nil {
		return result{}, err
	}
	browser, err := chromium.Launch(h.dir)
	if err != nil {
		return result{}, err
	}
	defer func() { err = cmp.Or(err, browser.Close()) }()
	if err := h.logInBrowser(browser); err != nil {
		return result{}, err
	}
	dav := h.davOf(0)
	var page, propfind []float64 // milliseconds
	for round := range 1 + accountTurns*h.c.rounds {
		start := time.Now()
		if err := dav.send("PROPFIND", "large/", nil, 0, io.Discard); err != nil {
			return result{}, err
		}
		listed := time.Since(start).Seconds() * 1000
		var usable float64
		if err := cmp.Or(browser.Open(dav.url+"/large/"), browser.Evaluate("window.usable", &usable)); err != nil {
			return result{}, err
		}
		if round > 0 { // the first fills the node's cache
			page, propfind = append(page, usable), append(propfind, listed)
		}
		if err := browser.Open("about:blank"); err != nil {
			return result{}, err
		}
	}
	ratio := median(page) / median(propfind)
	return result{
		name:    fmt.Sprintf("a folder of %d names, until it is usable in Chromium", names),
		value:   fmt.Sprintf("%.0f ms = %.2f x (%.0f)", median(page), ratio, page),
		against: fmt.Sprintf("its PROPFIND: %.0f ms (%.0f)", median(propfind), propfind),
		bound:   fmt.Sprintf("at most %.0f x", folderSlowdownMax), met: ratio <= folderSlowdownMax,
	}, nil
}

func (h *household) fillFolder(name string, names int) error {
	dir := filepath.Join(h.home(0), name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	for i := range names {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("photo-%06d.jpg", i)), nil, 0o644); err != nil {
			return err
		}
	}
	return h.unmount(h.mounts[0])
}

func (h *household) logInBrowser(browser *chromium.Session) error {
	if err := browser.Open("https://" + h.webdav + "/"); err != nil {
		return err
	}
	const logIn = `fetch("/.dfs/login", {method: "POST", body: new URLSearchParams({name: %q, password: %q})})
		.then((reply) => reply.ok)`
	var ok bool
	if err := browser.Evaluate(fmt.Sprintf(logIn, accountName(0), h.password), &ok); err != nil || !ok {
		return fmt.Errorf("the browser cannot log in: %v", err)
	}
	return browser.DevTools("Page.addScriptToEvaluateOnNewDocument", chromium.Object{"source": untilUsable})
}
