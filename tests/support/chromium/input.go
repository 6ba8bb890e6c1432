package chromium

import "strings"

// Keys without a character, for Type.
const (
	Tab    = "\ue004"
	Enter  = "\ue007"
	Escape = "\ue00c"
	Left   = "\ue012"
	Up     = "\ue013"
	Right  = "\ue014"
	Down   = "\ue015"
	Delete = "\ue017"
)

// Keys for TypeWith and PressWith.
const (
	Shift   = "\ue008"
	Control = "\ue009"
)

// element waits until a JavaScript expression yields an element, and returns the path of its commands.
func (b Browser) element(expression string) (path string) {
	b.T.Helper()
	b.Until("there is "+expression, func() bool {
		for _, id := range Evaluate[map[string]string](b, expression) {
			path = "/element/" + id
		}
		return path != ""
	})
	return path
}

// Press clicks the element that a JavaScript expression yields, with the mouse. It waits for the element, and fails the
// test if that is hidden or covered.
func (b Browser) Press(expression string) {
	b.T.Helper()
	b.Until("it can press "+expression, func() bool {
		err := b.Session.Do("POST", b.element(expression)+"/click", Object{}, nil)
		if err != nil && strings.Contains(err.Error(), "stale element reference") { // the page has redrawn it
			return false
		}
		b.must(err)
		return true
	})
}

// PressWith is Press while a key is down.
func (b Browser) PressWith(key, expression string) {
	b.T.Helper()
	at := b.reach(expression)
	b.sendKeys(Object{"type": "keyDown", "value": key})
	b.must(b.Session.Do("POST", "/actions", Object{"actions": []Object{{"type": "pointer", "id": "mouse", "actions": []Object{
		{"type": "pointerMove", "x": int(at.X), "y": int(at.Y), "duration": 0},
		{"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0},
	}}}}, nil))
	b.sendKeys(Object{"type": "keyUp", "value": key})
}

func (b Browser) sendKeys(actions ...Object) {
	b.T.Helper()
	b.must(b.Session.Do("POST", "/actions", Object{"actions": []Object{{"type": "key", "id": "keys", "actions": actions}}}, nil))
}

// Type presses keys, which go to the element that has the focus.
func (b Browser) Type(keys string) {
	b.T.Helper()
	var actions []Object
	for _, key := range keys {
		actions = append(actions, Object{"type": "keyDown", "value": string(key)}, Object{"type": "keyUp", "value": string(key)})
	}
	b.sendKeys(actions...)
}

// TypeWith is Type while a key is down.
func (b Browser) TypeWith(key, keys string) {
	b.T.Helper()
	b.sendKeys(Object{"type": "keyDown", "value": key})
	b.Type(keys)
	b.sendKeys(Object{"type": "keyUp", "value": key})
}

// Choose gives local files to the page's file input.
func (b Browser) Choose(files ...string) {
	b.T.Helper()
	input := b.element(`document.querySelector("input[type=file]")`)
	b.must(b.Session.Do("POST", input+"/value", Object{"text": strings.Join(files, "\n")}, nil))
}

// Drop drags local files and directories onto the page.
func (b Browser) Drop(files ...string) {
	b.T.Helper()
	for _, event := range []string{"dragEnter", "dragOver", "drop"} {
		b.must(b.Session.DevTools("Input.dispatchDragEvent", Object{"type": event, "x": 150, "y": 300,
			"data": Object{"items": []Object{}, "files": files, "dragOperationsMask": 1}}))
	}
}

// SaveDownloads returns the new directory that gets the downloads from now on.
func (b Browser) SaveDownloads() (dir string) {
	b.T.Helper()
	dir = b.T.TempDir()
	b.must(b.Session.DevTools("Browser.setDownloadBehavior", Object{"behavior": "allow", "downloadPath": dir}))
	return dir
}

// Navigate presses the browser's button "back", "forward" or "refresh".
func (b Browser) Navigate(button string) {
	b.T.Helper()
	b.must(b.Session.Do("POST", "/"+button, Object{}, nil))
}
