package chain

import (
	"path"
	"testing"

	"dfs/internal/auth/account"
)

// discard moves a file or a folder into a trash. origin is the Path of its info file.
func (m *mount) discard(p, trash, origin string) {
	m.t.Helper()
	m.write(trash+"/info/"+path.Base(p)+".trashinfo", 0, []byte("[Trash Info]\nPath="+origin+"\nDeletionDate=2026-03-01T03:00:00\n"))
	m.rename(p, trash+"/files/"+path.Base(p))
}

func TestClipThatIsDeletedBeforeAnyBackupStaysLeftOut(t *testing.T) {
	const (
		household = account.Root + "/shared"
		anna      = account.Root + "/anna"
		camera    = household + "/yard/my cam"
		clip      = camera + "/a.mp4"
		shared    = household + "/.Trash-70000"
		annas     = anna + "/.Trash-70001"
	)
	for name, c := range map[string]struct {
		deleted, trash, origin string
		alsoListed, otherName  string
		isKept                 bool
	}{
		"the clip":             {deleted: clip, trash: shared, origin: "yard/my%20cam/a.mp4"},
		"the folder":           {deleted: camera, trash: shared, origin: "yard/my%20cam"},
		"a folder above":       {deleted: path.Dir(camera), trash: shared, origin: "yard"},
		"into a home":          {deleted: clip, trash: annas, origin: household + "/yard/my%20cam/a.mp4"},
		"into a listed home":   {deleted: clip, trash: annas, origin: household + "/yard/my%20cam/a.mp4", alsoListed: anna},
		"on a desktop":         {deleted: clip, trash: "/.Trash-1000", origin: "home/shared/yard/my%20cam/a.mp4"},
		"into a common trash":  {deleted: clip, trash: "/.Trash/1000", origin: "home/shared/yard/my%20cam/a.mp4"},
		"from a similar name":  {deleted: clip, trash: shared, origin: "yard/my%20cam2/a.mp4", isKept: true},
		"with a bad info file": {deleted: clip, trash: shared, origin: "yard/my%20cam/%", isKept: true},
		"with a hard link":     {deleted: clip, trash: shared, origin: "yard/my%20cam/a.mp4", otherName: "/b.mp4", isKept: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHome(newWorld(t, roomy), account.Root, anna, household, path.Dir(camera), camera, "/.Trash",
				c.trash, c.trash+"/files", c.trash+"/info")
			list := []string{camera}
			if c.alsoListed != "" {
				list = append(list, c.alsoListed)
			}
			h.files.write(household+"/yard/a.jpg", 0, photo)
			h.save(list...)
			h.files.write(clip, 0, photo)
			clipIno, photoIno := uint64(h.files.ino(clip)), uint64(h.files.ino(household+"/yard/a.jpg"))
			if c.otherName != "" {
				h.files.link(clip, c.otherName)
			}
			h.files.discard(c.deleted, c.trash, c.origin)
			for range 2 {
				h.save(list...)
				if left := h.newest().LeftOut; left.Has(clipIno) == c.isKept || left.Has(photoIno) {
					t.Fatalf("left out: %v; the clip is %d, and the photo %d", left.Inodes, clipIno, photoIno)
				}
			}
		})
	}
}
