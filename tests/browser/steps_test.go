package browser

import (
	"os"
	"testing"
	"time"

	"dfs/tests/support/chromium"
)

// onPhone gives the browser a phone's width and a touch screen, until the scenario ends.
func (u user) onPhone() {
	u.Emulate(phone, "light")
	must(u.T, u.Session.EmulateTouch(true))
	u.T.Cleanup(func() {
		must(u.T, u.Session.EmulateTouch(false))
		u.Emulate(desktop, "light")
	})
}

// tap is press with a finger.
func (u user) tap(labels ...string) {
	u.T.Helper()
	for _, label := range labels {
		u.Tap(control(label))
	}
}

// scrollTo scrolls down until an entry's row is drawn.
func (u user) scrollTo(name string) {
	u.T.Helper()
	u.await(control(name) + " || scrollTo(0, document.body.scrollHeight)")
}

// hold rests a finger on an entry that is not selected, until it is.
func (u user) hold(name string) {
	u.T.Helper()
	u.scrollTo(name)
	u.Hold(control(name), control(name)+`.closest("li").matches(".selected")`)
}

// selectRange selects two entries and all in between, by touch.
func (u user) selectRange(first, last string) {
	u.T.Helper()
	u.hold(first)
	u.hold(last)
}

// swipeViewer goes to the next file, or with a negative step to the previous one.
func (u user) swipeViewer(step float64) {
	u.T.Helper()
	u.Swipe(`document.querySelector(".stage")`, -120*step, 0)
}

// pressWith clicks a control while a key such as chromium.Shift is down.
func (u user) pressWith(key, label string) {
	u.T.Helper()
	u.PressWith(key, control(label))
}

// selects waits until exactly these of the drawn rows are selected.
func (u user) selects(names ...string) {
	u.T.Helper()
	u.awaitNames("#entries li:has(:checked) .name", names)
}

// chooseFolder answers the dialog of the button "Upload folder".
func (u user) chooseFolder(tree string) { u.chooseIn("#folder-chooser", tree) }

// chooseIn answers the dialog of a file input.
func (u user) chooseIn(selector, name string) {
	for _, id := range chromium.Evaluate[map[string]string](u.Browser, "document.querySelector("+literal(selector)+")") {
		must(u.T, u.Session.Do("POST", "/element/"+id+"/value", chromium.Object{"text": name}, nil))
	}
}

// stored returns what the browser remembers for the share.
func (u user) stored() string {
	return chromium.Evaluate[string](u.Browser, "JSON.stringify(localStorage)")
}

// forgetChoices lets the next scenario start with the default order and layout.
func (u user) forgetChoices() { chromium.Evaluate[any](u.Browser, "localStorage.clear()") }

// setTime sets a file's time, in seconds since 1970.
func (s *site) setTime(t *testing.T, name string, seconds int64) {
	t.Helper()
	must(t, os.Chtimes(s.path(name), time.Unix(seconds, 0), time.Unix(seconds, 0)))
}
