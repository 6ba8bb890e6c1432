package browser

import (
	"maps"
	"os"
	"slices"
	"strings"

	"dfs/tests/support/chromium"
)

func testTypedNames(u user) {
	u.write(u.T, "anna/typed/a.txt", "a")
	u.write(u.T, "anna/typed/b.txt", "b")
	u.visit("/anna/typed")
	for _, form := range []struct {
		open  []string
		field string
	}{{[]string{"New folder"}, "Name"}, {[]string{"Actions for a.txt", "Rename"}, "New name"}} {
		u.press(form.open...)
		for _, bad := range [][2]string{{" ", "Type a name"}, {"../x", "cannot contain a slash"},
			{"..", "cannot be “.” or “..”"}, {strings.Repeat("語", 86), "too long"}, {"b.txt", "This name is taken"}} {
			u.enter(form.field, bad[0]+chromium.Enter)
			u.Await(dialog, bad[1])
		}
		u.inspect("bad-" + strings.ToLower(strings.ReplaceAll(form.field, " ", "-")))
		u.press("Cancel")
		u.in("/anna/typed")
	}
	u.press("New folder")
	u.enter("Name", " %2e%2e #? "+chromium.Enter)
	u.sees("%2e%2e #?", "a.txt", "b.txt")
	u.lists(u.T, "anna/typed", "%2e%2e #?", "a.txt", "b.txt")
	u.holds(u.T, "anna/typed/b.txt", "b")
}

// testHostileNames enters, reloads, renames, restores and deletes by names that could be taken for something else.
func testHostileNames(u user) {
	t := u.T
	const markup = `<img src=x onerror=alert(1)><b id=injected>`
	shown := map[string]string{markup: markup, "gpj.\u202eexe\n": `gpj.\u202eexe\u000a`,
		"caf\xe9\xed\xa0\x80é": `caf\xE9\xED\xA0\x80é`, `#1? 100%25 \..\ &+;'"`: `#1? 100%25 \..\ &+;'"`,
		strings.Repeat("W", 251): strings.Repeat("W", 251)}
	for name := range shown {
		u.write(t, "anna/hostile/"+name+"/"+name+".txt", "in "+shown[name])
	}
	u.Do(u.T, "snapshot", "create", "hostile")
	u.visit("/anna/hostile")
	u.inspect("hostile")
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		folder, file := "anna/hostile/"+name, shown[name]+".txt"
		u.press(shown[name])
		u.in("/anna/hostile/" + shown[name])
		u.Navigate("refresh")
		u.press(file)
		u.Await(dialog, "in "+shown[name])
		u.press("Close", "Actions for "+file, "Rename")
		u.checkControls("renaming " + file)
		u.enter("New name", "plain"+chromium.Enter)
		u.sees("plain")
		u.press("Actions for plain", "Delete", "Delete")
		u.sees()
		u.press("More", "Restore from snapshots", "Restore "+file)
		u.Await("#notice", "Restored as “"+file)
		u.holds(t, folder+"/"+name+".txt", "in "+shown[name])
		if u.is(`document.querySelector("#injected, img")`) {
			t.Error("a name has become an element")
		}
		u.press("hostile")
		u.in("/anna/hostile")
		u.press("Actions for "+shown[name], "Delete", "Delete")
		u.Await("#notice", "Deleted")
		u.in("/anna/hostile")
	}
	u.lists(t, "anna/hostile")
}

// testRenameKeepsInvisibleCharacters edits only the end of each name.
func testRenameKeepsInvisibleCharacters(u user) {
	t := u.T
	long := strings.Repeat("\u200f", 80)
	for name, shown := range map[string]string{"\u200fשלום": `\u200fשלום`, "caf\xe9": `caf\xE9`,
		`\u200f` + "\u200f": `\u200f\u200f`, long: strings.Repeat(`\u200f`, 80)} {
		u.write(t, "anna/invisible/"+name, "")
		u.visit("/anna/invisible")
		u.press("Actions for "+shown, "Rename")
		chromium.Evaluate[any](u.Browser, "document.activeElement.setSelectionRange(999, 999)")
		u.Type(" 2" + chromium.Enter)
		u.Await("#notice", "Renamed")
		u.lists(t, "anna/invisible", name+" 2")
		must(t, os.RemoveAll(u.path("anna/invisible")))
	}
}
