package snaprestore

import (
	"fmt"
	"slices"
	"testing"

	"dfs/fs"
	"dfs/share"
)

const (
	trashFiles = "/.Trash-1000/files/"
	trashInfo  = "/.Trash-1000/info/"
)

// newDesktop has an album and a trash of the user 1000.
func newDesktop(t *testing.T) *timeline {
	l := newTimeline(t)
	l.mkdir("/.Trash-1000", "/.Trash-1000/files", "/.Trash-1000/info")
	l.set("/.Trash-1000", fs.SetAttr{UID: new(uint32(1000))})
	l.setMode("/.Trash-1000", 0o700)
	l.set("/album", fs.SetAttr{UID: new(uint32(1000))})
	return l
}

// trash moves a path to the trash, and records an origin.
func (l *timeline) trash(p, key, origin string) {
	info := trashInfo + key + ".trashinfo"
	l.put(info, "[Trash Info]\nPath="+origin+"\nDeletionDate=2027-01-04T18:39:12\n")
	l.set(info, fs.SetAttr{UID: new(uint32(1000)), GID: new(uint32(1000))})
	l.rename(p, trashFiles+key)
}

func (l *timeline) emptyTrash() {
	for _, dir := range []string{trashFiles, trashInfo} {
		for _, name := range l.names(l.ino(dir)) {
			l.removeAll(dir + name)
		}
	}
}

func TestEmptiedTrashReturnsToItsOrigin(t *testing.T) {
	for _, top := range []string{"/", "/album"} {
		for _, hasOnlyTrash := range []bool{false, true} {
			t.Run(fmt.Sprint(top, hasOnlyTrash), func(t *testing.T) {
				l := newDesktop(t)
				l.write("/album/summer/newer", 0, 7, 10)
				l.write("/album/note", 0, 7, 9000)
				l.rename("/album/two", "/album/my photo")
				want := l.tree()
				l.trash("/album/summer", "summer.2", "album/summer")
				l.trash("/album/note", "note", "album/note")
				l.trash("/album/my photo", "photo", "album/my%20photo")
				if hasOnlyTrash {
					l.list = nil
				}
				l.take("in the trash")
				l.emptyTrash()
				l.undelete(top, "in the trash", 0)
				got := l.tree()
				if !slices.Equal(got.paths(), want.paths()) || !got["/album/note"].equals(want["/album/note"]) {
					t.Errorf("%v, want %v", got, want)
				}
				l.wantNothingRemoved("/")
			})
		}
	}
}

func TestOneFileReturnsFromAnEmptiedTrash(t *testing.T) {
	l := newDesktop(t)
	l.trash("/album/summer", "summer", "album/summer")
	l.trash("/album/note", "note", "album/note")
	l.take("in the trash")
	l.emptyTrash()
	l.rename("/album", "/photos")
	l.undelete("/photos/summer/three", "in the trash", 0)
	l.ino("/photos/summer/three")
	l.wantAbsent("/photos/note")
}

func TestEntryWithAnUnfitOriginReturnsIntoTheTrash(t *testing.T) {
	for name, c := range map[string]struct{ key, origin string }{
		"a folder that its user cannot write": {"note", "trash/note"},
		"a folder that its user cannot reach": {"note", "closed/open/note"},
		"above the trash":                     {"note", "../album/note"},
		"a missing folder":                    {"note", "absent/note"},
		"a taken name":                        {"note", "album/one"},
		"no path":                             {"note", "album/%zz"},
		"no name":                             {"note", "album/a%00b"},
		"a private version":                   {"note" + share.ViewerMark + "1", "album/note"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDesktop(t)
			l.mkdir("/closed", "/closed/open")
			l.setMode("/closed", 0o700)
			l.setMode("/closed/open", 0o777)
			l.trash("/album/note", c.key, c.origin)
			l.take("in the trash")
			l.emptyTrash()
			l.wantRemoved("/", trashFiles+c.key, trashInfo+c.key+".trashinfo")
		})
	}
}

func TestOlderVersionStaysInTheTrash(t *testing.T) {
	l := newDesktop(t)
	l.trash("/album/note", "z", "album/note")
	l.put("/album/note", "newer")
	l.trash("/album/note", "a", "album/note")
	l.take("in the trash")
	l.removeAll(trashFiles + "z")
	l.wantRemoved("/", trashFiles+"z")
}

// The user 1000 may have written such a file in a shared folder, and moved it into the trash.
func TestInfoFileThatOthersMayWriteLendsNoRights(t *testing.T) {
	for mode, want := range map[uint32][]string{
		0o600: {"/home/note"},
		0o664: {trashFiles + "note", trashInfo + "note.trashinfo"},
	} {
		l := newDesktop(t)
		l.mkdir("/home")
		l.trash("/album/note", "note", "home/note")
		for _, p := range []string{"/home", trashInfo + "note.trashinfo"} {
			l.set(p, fs.SetAttr{UID: new(uint32(1001))})
		}
		l.setMode(trashInfo+"note.trashinfo", mode)
		l.take("in the trash")
		l.emptyTrash()
		l.wantRemoved("/", want...)
	}
}

func TestEmptiedTrashHidesNoNewerVersion(t *testing.T) {
	for name, remove := range map[string]func(*timeline){
		"removed": func(l *timeline) {
			l.take("newer")
			l.removeAll("/album/note")
		},
		"emptied first": func(l *timeline) {
			l.trash("/album/note", "second", "album/note")
			l.take("newer")
			l.removeAll(trashFiles + "second")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDesktop(t)
			l.trash("/album/note", "first", "album/note")
			l.put("/album/note", "a month of work")
			want := l.tree()["/album/note"]
			remove(l)
			l.take("only the older")
			l.emptyTrash()
			l.undelete("/album", "newer", 0)
			if got := l.tree()["/album/note"]; !got.equals(want) {
				t.Errorf("%v, want %v", got, want)
			}
		})
	}
}

// After chown 1000 FILE, the file has a group that its owner is not in.
func TestGroupOfAnOwnFileLendsNoRights(t *testing.T) {
	const entry, info = trashFiles + "note", trashInfo + "note.trashinfo"
	for _, own := range []string{entry, info} {
		for _, mode := range []uint32{0o775, 0o707} {
			t.Run(fmt.Sprintf("%s %o", own, mode), func(t *testing.T) {
				l := newDesktop(t)
				l.mkdir("/staff")
				l.set("/staff", fs.SetAttr{Mode: &mode, GID: new(uint32(50))})
				l.trash("/album/note", "note", "staff/note")
				l.set(own, fs.SetAttr{UID: new(uint32(1000)), GID: new(uint32(50))})
				l.take("in the trash")
				l.emptyTrash()
				l.wantRemoved("/", entry, info)
			})
		}
	}
}
