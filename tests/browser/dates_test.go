package browser

import (
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"dfs/tests/support/chromium"
)

// reportTimes makes the browser report this expression as the time of each chosen file.
func (u user) reportTimes(millis string) {
	chromium.Evaluate[bool](u.Browser, `(Object.defineProperty(File.prototype, "lastModified", { configurable: true, get() {
		return (this.reported ??= `+millis+`);
	} }), true)`)
}

// testImplausibleTimes imitates Android, which can report the year 1601, and iOS, which reports the time of choosing.
func testImplausibleTimes(u user) {
	t := u.T
	var cutsNextPut atomic.Bool
	u = u.behind(func(w http.ResponseWriter, r *http.Request, share http.Handler) {
		if r.Method == http.MethodPut && cutsNextPut.Swap(false) {
			refuse(w, r, http.StatusBadGateway)
		} else {
			share.ServeHTTP(w, r)
		}
	})
	for device, millis := range map[string]string{"android": "-11644473600000", "ios": "Date.now()", "unknown": "0"} {
		dir := "anna/" + device
		u.write(t, dir+"/", "")
		u.visit("/" + dir)
		u.reportTimes(millis)
		u.Choose(local(t, "note.txt", "first"))
		u.Await("#uploads h2", "Uploaded 1 file")
		equal(t, strings.Contains(u.Text("#uploads"), "no date for some files"), device != "ios")
		u.press("Close")
		info, err := os.Stat(u.path(dir + "/note.txt"))
		must(t, err)
		if time.Since(info.ModTime()).Abs() > time.Hour {
			t.Errorf("%s: the file has the date %v", device, info.ModTime())
		}

		cutsNextPut.Store(true) // the old file must not pass for the new one after a failure either
		u.Choose(local(t, "note.txt", "later"))
		u.Await(dialog, "“note.txt” exists already")
		equal(t, strings.Contains(u.Text(dialog), "Date unknown"), device != "ios")
		u.press("Replace")
		u.uploaded("Uploaded 1 file")
		u.holds(t, dir+"/note.txt", "later")

		u.setTime(t, dir+"/note.txt", 1e9)
		u.Choose(local(t, "note.txt", "later"))
		u.uploaded("1 file was there already")
	}

	film := large[:9*mebibyte] // differs only in its second range
	u.write(t, "anna/ios/film.bin", film[:len(film)-1]+"!")
	u.write(t, "anna/ios/film (new).bin", film)
	u.visit("/anna/ios")
	u.Choose(local(t, "film.bin", film))
	u.uploaded("1 file was there already")
	u.Choose(local(t, "film.bin", film[:len(film)-1]+"?"))
	u.press("Keep both")
	u.uploaded("Uploaded as “film (new 2).bin”")
}
