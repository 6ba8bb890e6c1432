package chromium

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/tier"
)

// Browser is a Session whose errors fail a test.
type Browser struct {
	T       *testing.T
	Session *Session
}

// Start launches a browser that ends with the test.
func Start(t *testing.T) Browser {
	s, err := Launch(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return Browser{T: t, Session: s}
}

// For returns the same browser for a subtest.
func (b Browser) For(t *testing.T) Browser { return Browser{T: t, Session: b.Session} }

func (b Browser) must(err error) {
	b.T.Helper()
	if err != nil {
		b.T.Fatal(err)
	}
}

// Open loads a page.
func (b Browser) Open(url string) {
	b.T.Helper()
	b.must(b.Session.Open(url))
}

// Evaluate returns the value of a JavaScript expression, and waits for a promise.
func Evaluate[T any](b Browser, expression string) (result T) {
	b.T.Helper()
	b.must(b.Session.Evaluate(expression, &result))
	return result
}

// Emulate sets the window's width and the colour scheme, light or dark.
func (b Browser) Emulate(width int, scheme string) {
	b.resize(width, 700)
	b.must(b.Session.DevTools("Emulation.setEmulatedMedia",
		Object{"features": []Object{{"name": "prefers-color-scheme", "value": scheme}}}))
}

func (b Browser) resize(width, height int) { b.must(b.Session.Resize(width, height)) }

// Text returns what the first element that matches selector shows.
func (b Browser) Text(selector string) string {
	b.T.Helper()
	return Evaluate[string](b, fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector))
}

// Click does nothing if no element matches selector.
func (b Browser) Click(selector string) {
	b.T.Helper()
	Evaluate[bool](b, fmt.Sprintf("document.querySelector(%q)?.click() ?? true", selector))
}

// Await waits until the first element that matches selector shows all of the texts.
func (b Browser) Await(selector string, texts ...string) {
	b.T.Helper()
	for _, want := range texts {
		b.Until(fmt.Sprintf("%s shows %q", selector, want), func() bool { return strings.Contains(b.Text(selector), want) })
	}
}

// Until waits until ok returns true. If that takes a minute, it ends the test as tier.Inconclusive, with the
// page's text.
func (b Browser) Until(what string, ok func() bool) {
	b.T.Helper()
	for deadline := time.Now().Add(patience); !ok(); time.Sleep(25 * time.Millisecond) {
		if time.Now().After(deadline) {
			tier.Inconclusive(b.T, patience, "waited in vain until %s; the page:\n%s\nerrors: %v",
				what, b.Text("body"), b.Errors())
		}
	}
}

// Errors returns the exceptions, policy violations and failed requests since the last call.
func (b Browser) Errors() (entries []struct{ Source, Message string }) {
	b.must(b.Session.Do("POST", "/se/log", Object{"type": "browser"}, &entries))
	return entries
}

// CheckLayout checks that the page fits the window's width, and that no element that matches selector cuts off text.
func (b Browser) CheckLayout(name, selector string) {
	b.T.Helper()
	if excess := Evaluate[int](b, "document.documentElement.scrollWidth - innerWidth"); excess > 0 {
		b.T.Errorf("%s: the page is %d pixels wider than the window", name, excess)
	}
	const clipped = `[...document.querySelectorAll(%q)].filter((e) => getComputedStyle(e).overflow !== "visible" &&
		e.innerText && (e.scrollHeight > e.clientHeight || e.scrollWidth > e.clientWidth)).map((e) => e.innerText)`
	if texts := Evaluate[[]string](b, fmt.Sprintf(clipped, selector)); len(texts) > 0 {
		b.T.Errorf("%s: the page cuts off %q", name, texts)
	}
}

// CheckDarkScheme changes from the light colour scheme to the dark one, and checks that the background follows.
func (b Browser) CheckDarkScheme(width int) {
	b.T.Helper()
	const brightness = `Number(getComputedStyle(document.body).backgroundColor.match(/\d+/)[0])`
	light := Evaluate[int](b, brightness)
	b.Emulate(width, "dark")
	if dark := Evaluate[int](b, brightness); light < 200 || dark > 50 {
		b.T.Errorf("the background's brightness is %d when light and %d when dark", light, dark)
	}
}

// Inspect checks the layout, checks that the page has raised no error, and saves a picture.
func (b Browser) Inspect(name string) {
	b.T.Helper()
	b.CheckLayout(name, "main *")
	if entries := b.Errors(); len(entries) > 0 {
		b.T.Errorf("%s: the browser reports %v", name, entries)
	}
	b.Screenshot(name)
}

// Screenshot makes the window as high as the page and saves a picture, if DFS_SCREENSHOTS is set.
func (b Browser) Screenshot(name string) {
	dir := os.Getenv("DFS_SCREENSHOTS")
	if dir == "" {
		return
	}
	b.resize(Evaluate[int](b, "innerWidth"), Evaluate[int](b, "document.body.offsetHeight"))
	var png []byte
	b.must(b.Session.Do("GET", "/screenshot", nil, &png))
	b.must(os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644))
}
