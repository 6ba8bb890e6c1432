package browser

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/support/chromium"
	"dfs/tests/support/expect"
)

const desktop, phone = 1000, 360

// user works the page with the mouse and the keyboard, and finds its controls by their labels.
type user struct {
	chromium.Browser
	*site
}

const (
	dialog = "dialog[open]:last-of-type"
	// controls yields the visible controls of the topmost dialog, or else of the page.
	controls = `[...(document.querySelector("` + dialog + `") ?? document).querySelectorAll("a, button, input")]
		.filter((e) => e.checkVisibility())`
	labelOf = `((e) => (e.ariaLabel ?? (e.labels?.[0] ?? e.querySelector(".name") ?? e).innerText).trim())`
)

func literal(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted)
}

func control(label string) string {
	return fmt.Sprintf("%s.findLast((e) => %s(e) === %s)", controls, labelOf, literal(label))
}

func (u user) press(labels ...string) {
	u.T.Helper()
	for _, label := range labels {
		u.Press(control(label))
	}
}

// enter replaces the text of a field.
func (u user) enter(label, text string) {
	u.T.Helper()
	u.press(label)
	chromium.Evaluate[any](u.Browser, "document.activeElement.select()")
	u.Type(text)
}

func (u user) is(expression string) bool {
	u.T.Helper()
	return chromium.Evaluate[bool](u.Browser, "Boolean("+expression+")")
}

func (u user) await(expression string) {
	u.T.Helper()
	u.Until(expression, func() bool { return u.is(expression) })
}

// in waits until the page shows this folder, and no dialog.
func (u user) in(folder string) {
	u.T.Helper()
	u.await(`!document.querySelector("dialog") && document.body.dataset.ready === ` + literal(folder))
}

func (u user) visit(folder string) {
	u.T.Helper()
	u.Open(u.url + folder + "/")
	u.in(folder)
}

// sees waits until the folder's rows have exactly these names.
func (u user) sees(names ...string) {
	u.T.Helper()
	u.awaitNames("#entries .name", names)
}

func (u user) awaitNames(selector string, names []string) {
	u.T.Helper()
	u.await(`[...document.querySelectorAll(` + literal(selector) + `)].map((e) => e.textContent).join("/") === ` +
		literal(strings.Join(names, "/")))
}

func (u user) logIn(name, password string) {
	u.T.Helper()
	u.enter("Name", name)
	u.enter("Password", password+chromium.Enter)
}

// become starts a new login in the user's home.
func (u user) become(name string) {
	u.T.Helper()
	must(u.T, u.Session.DevTools("Network.clearBrowserCookies", chromium.Object{}))
	u.Open(u.url + "/" + name + "/")
	u.logIn(name, password)
	u.in("/" + name)
}

// uploaded waits for the end of the uploads, and closes their panel.
func (u user) uploaded(texts ...string) {
	u.T.Helper()
	u.Await("#uploads h2", "Uploaded")
	u.Await("#uploads", texts...)
	u.press("Close")
}

// downloaded waits for a download, and returns its content.
func (u user) downloaded(dir, name string) (content []byte) {
	u.T.Helper()
	u.Until(name+" is downloaded", func() bool {
		content, _ = os.ReadFile(filepath.Join(dir, name))
		return len(content) > 0
	})
	return content
}

// zipped waits for the download of a folder's zip, and returns the content of each file, by its path in the folder.
func (u user) zipped(dir, folder string) map[string]string {
	u.T.Helper()
	files := map[string]string{}
	for name, content := range expect.Unzip(u.T, string(u.downloaded(dir, folder+".zip"))) {
		if !strings.HasSuffix(name, "/") {
			files[strings.TrimPrefix(name, folder+"/")] = content
		}
	}
	return files
}

// checkErrors fails the test if the page has raised an exception or broken its policy.
func (u user) checkErrors() {
	u.T.Helper()
	for _, entry := range u.Errors() {
		if entry.Source != "network" { // many requests are meant to fail
			u.T.Errorf("the browser reports %v", entry)
		}
	}
}

// inspect checks the screen on a desktop and a phone, and saves its pictures.
func (u user) inspect(name string) {
	u.T.Helper()
	defer u.Emulate(chromium.Evaluate[int](u.Browser, "innerWidth"), "light")
	schemes := []string{"light"}
	if os.Getenv("DFS_SCREENSHOTS") != "" {
		schemes = []string{"dark", "light"}
	}
	for _, device := range []struct {
		name  string
		width int
	}{{"phone", phone}, {"desktop", desktop}} {
		for _, scheme := range schemes {
			u.Emulate(device.width, scheme)
			u.Screenshot(name + "-" + device.name + "-" + scheme)
		}
		u.checkControls(name + " on a " + device.name)
	}
}

func (u user) checkControls(screen string) {
	u.T.Helper()
	u.CheckLayout(screen, "body :not(dialog, pre, ul, .results, script, .grid .name)") // a tile shortens its name
	const unusable = controls + `.filter((e) => {
		const { height, left, right } = (e.labels?.[0] ?? e).getBoundingClientRect();
		return height < 44 || left < 0 || right > innerWidth || !` + labelOf + `(e);
	}).map((e) => e.outerHTML)`
	if found := chromium.Evaluate[[]string](u.Browser, unusable); len(found) > 0 {
		u.T.Errorf("%s: these controls are too small, outside the window or without a label: %q", screen, found)
	}
}

// scenario runs a subtest in the same browser.
func (u user) scenario(name string, run func(user)) {
	u.T.Run(name, func(t *testing.T) {
		u := user{u.For(t), u.site}
		run(u)
		u.checkErrors()
	})
}
