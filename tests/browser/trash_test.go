package browser

import (
	"os"
	"strings"

	"dfs/tests/support/chromium"
)

func testTrash(u user) {
	t := u.T
	defer u.become("anna")
	u.addUser(t, "dora", "8M")
	u.writeNamed("dora", "box/a.txt", "box/b.txt", "c.txt")
	u.write(t, "dora/film.bin", strings.Repeat("x", 7800<<10))
	must(t, os.WriteFile(u.path("shared/common.txt"), []byte("common"), 0o666))
	u.mount.Sync()
	u.become("dora")
	for _, deleted := range [][2]string{{"/shared", "common.txt"}, {"/dora/box", "a.txt"}} {
		u.visit(deleted[0])
		u.press("Actions for "+deleted[1], "Delete", "Delete")
		u.Await("#notice", "Deleted “"+deleted[1])
	}
	u.visit("/dora")
	u.press("Select box", "Select all", "Delete", "Delete")
	u.Await("#quota", "The trash holds 7.6 MiB")
	u.inspect("full-quota")
	u.press("The trash holds 7.6 MiB")
	u.in("/#trash")
	u.Await("#remark", "Your trash holds 7.6 MiB", "The shared trash holds")
	u.Await("#entries", "Was in dora › box", "Was in shared", "expires ")
	u.press("a.txt", "box", "c.txt")
	u.inspect("trash")

	u.write(t, "dora/c.txt", "newer")
	u.press("Restore", "Restore")
	u.Await("#notice", "Restored 1 folder and 2 files, 1 with a new name such as “c (restored).txt”")
	u.in("/#trash")
	u.lists(t, "dora/box", "a.txt", "b.txt")
	u.holds(t, "dora/c.txt", "newer")
	u.holds(t, "dora/c (restored).txt", "c.txt")

	u.press("Empty")
	u.inspect("empty-trash")
	u.press("Empty my trash")
	u.sees("common.txt")
	u.press("Actions for common.txt", "Delete for good", "Delete for good")
	u.Await("#blank", "The trash is empty")
	u.inspect("trash-empty")
}

// testTrashWithoutRoom deletes from a private folder in the shared one, whose entries go to the small home's trash.
func testTrashWithoutRoom(u user) {
	t := u.T
	defer u.become("anna")
	u.addUser(t, "emil", "1M")
	must(t, os.Mkdir(u.path("shared/private"), 0o700))
	for name, size := range map[string]int{"": 0, "large.bin": 2 << 20, "small.txt": 5} {
		if size > 0 {
			must(t, os.WriteFile(u.path("shared/private/"+name), make([]byte, size), 0o600))
		}
		must(t, os.Chown(u.path("shared/private/"+name), u.uids["emil"], -1))
	}
	u.become("emil")
	u.visit("/shared/private")
	u.press("Select small.txt", "Select all", "Delete", "Delete")
	u.Await(dialog, "The trash has no room for “large.bin”")
	u.inspect("no-room")
	u.Type(chromium.Escape)
	u.Await("#notice", "Deleted “small.txt”. “large.bin” was not deleted. There is not enough space")
	u.in("/shared/private")
	u.selects("large.bin")
	u.press("Delete", "Delete", "Delete for good")
	u.Await("#notice", "Deleted “large.bin” for good")
	if u.is(control("Undo")) {
		t.Error("a final deletion offers Undo")
	}
	u.lists(t, "shared/private")
}

func testPhotosInTheTrash(u user) {
	t := u.T
	defer u.become("anna")
	u.addUser(t, "finn", "8M")
	names := []string{"Album", "IMG_2.jpg", "IMG_9.jpg", "IMG_10.jpg", "img_11.jpg", "Zoo.jpg"}
	u.write(t, "finn/Album/", "")
	for i, name := range names[1:] {
		u.write(t, "finn/"+name, landscape(t, i))
	}
	u.mount.Sync()
	u.Do(u.T, "snapshot", "create", "photos")
	u.become("finn")
	u.press("Select Album", "Select all", "Delete", "Delete")
	u.Await("#notice", "Deleted")
	u.press("More", "Restore from snapshots")
	u.awaitNames(dialog+" li .name", names)
	u.inspect("deleted-sorted")
	u.press("Close", "Trash")
	u.in("/#trash")
	for _, name := range names[1:] {
		u.awaitThumbnail(name)
	}
	u.inspect("trash-photos")
}
