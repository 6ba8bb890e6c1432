package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"

	"dfs/tests/support/chromium"
)

const (
	phoneWidth, phoneHeight = 360, 700

	albumPhotos, chosenPhotos = 90, 30
	changeActionsMax          = 6
	undoActionsMax            = 1
	swipesMax                 = 10
)

// finger works the page by touch, and counts its taps, long presses and swipes. It keeps its first error.
type finger struct {
	browser *chromium.Session
	actions int
	err     error
}

func albumPhoto(i int) string { return fmt.Sprintf("photo-%06d.jpg", i) }

// labelled yields the link or the button with this text, in the topmost dialog or else in the page.
func labelled(text string) string {
	return fmt.Sprintf(`[...([...document.querySelectorAll("dialog[open]")].at(-1) ?? document).querySelectorAll("a, button")]
		.find((e) => e.checkVisibility() && e.textContent === %q)`, text)
}

func (f *finger) await(condition string) {
	if f.err == nil {
		f.err = f.browser.Await(condition)
	}
}

func (f *finger) tap(labels ...string) {
	for _, label := range labels {
		f.await(labelled(label))
		if f.err != nil {
			return
		}
		at, err := f.browser.Reach(labelled(label))
		f.err = cmp.Or(err, f.browser.Tap(at))
		f.actions++
	}
}

// hold swipes up until it can reach a photo, and rests on the photo until that is selected.
func (f *finger) hold(name string) {
	for swipes := 0; f.err == nil; swipes++ {
		f.actions++
		at, err := f.browser.Reach(labelled(name))
		switch {
		case err == nil:
			f.err = f.browser.Hold(at, labelled(name)+`.closest(".selected")`)
			return
		case errors.Is(err, chromium.ErrOutOfReach) && swipes < swipesMax:
			f.err = f.browser.Swipe(chromium.Point{X: phoneWidth / 2, Y: 520}, chromium.Point{X: phoneWidth / 2, Y: 120})
		default:
			f.err = err
		}
	}
}

// count returns the actions that steps take until the server lists so many photos in the album.
func (f *finger) count(photos int, steps func()) int {
	f.actions = 0
	steps()
	f.await(fmt.Sprintf(`document.body.dataset.ready && !document.querySelector("dialog") &&
		document.querySelector("#count").textContent === "1 folder, %d files"`, photos))
	return f.actions
}

// benchActions deletes and moves neighbouring photos on a phone, and undoes both.
func benchActions(c config) (_ []result, err error) {
	h := &household{shareFarm: newShareFarm(c, "actions")}
	defer func() { err = cmp.Or(err, h.close()) }()
	if err := h.start(1); err != nil {
		return nil, err
	}
	dav := h.davOf(0)
	if err := fillAlbum(dav); err != nil {
		return nil, err
	}
	browser, err := chromium.Launch(h.dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, browser.Close()) }()
	f := &finger{browser: browser}
	f.err = cmp.Or(h.logInBrowser(browser), browser.Resize(phoneWidth, phoneHeight), browser.EmulateTouch(true))
	change := func(labels ...string) (actions, undoActions int) {
		f.err = cmp.Or(f.err, browser.Open("about:blank"), browser.Open(dav.url+"/album/"))
		f.await("document.body.dataset.ready")
		actions = f.count(albumPhotos-chosenPhotos, func() {
			f.hold(albumPhoto(0))
			f.hold(albumPhoto(chosenPhotos - 1))
			f.tap(labels...)
		})
		return actions, f.count(albumPhotos, func() { f.tap("Undo") })
	}
	deletion, undoDeletion := change("Delete", "Delete")
	move, undoMove := change("Move", "best", "Move here")
	undo := max(undoDeletion, undoMove)
	if f.err != nil {
		return nil, f.err
	}
	return []result{{
		name:    fmt.Sprintf("actions to delete or move %d neighbouring photos; to undo that", chosenPhotos),
		value:   fmt.Sprintf("%d or %d; %d", deletion, move, undo),
		against: fmt.Sprintf("by touch at %d x %d pixels, into a subfolder; each swipe counts", phoneWidth, phoneHeight),
		bound:   fmt.Sprintf("at most %d; %d", changeActionsMax, undoActionsMax),
		met:     max(deletion, move) <= changeActionsMax && undo <= undoActionsMax,
	}}, nil
}

// fillAlbum makes empty photos, whose tiles have the usual size.
func fillAlbum(dav davClient) error {
	err := cmp.Or(dav.send("MKCOL", "album/", nil, 0, io.Discard), dav.send("MKCOL", "album/best/", nil, 0, io.Discard))
	for i := 0; i < albumPhotos && err == nil; i++ {
		err = dav.send(http.MethodPut, "album/"+albumPhoto(i), nil, 0, io.Discard)
	}
	return err
}
