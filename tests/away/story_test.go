package away

import (
	"os"
	"testing"

	"dfs/internal/vocab/lockstate"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

const (
	databasePath = "notes/notes.db"
	imagePath    = "vm/disk.qcow2"
	todoPath     = "lists/todo"
)

// story is a laptop at work.
type story struct {
	*site
	database *database
	image    *image
}

func startStory(t *testing.T) *story {
	machine.Need(t, machine.Program("sqlite3"), machine.Program("qemu-io"), machine.Program("qemu-img"))
	s := &story{site: startSite(t, "photos", "notes", "vm", "lists", "music")}
	s.database = openDatabase(t, s.laptop.Path(databasePath))
	s.image = openImage(t, s.laptop.Path(imagePath))
	checkLocked(t, s.desktop.Path(imagePath))
	s.CheckNoErrorLogged()
	return s
}

// work has both programs write.
func (s *story) work() {
	s.t.Helper()
	s.image.write()
	s.database.insert()
}

// leave cuts the link under mv, and returns when the laptop is absent.
func (s *story) leave(folder string) (p *photos, session uint64, restore func()) {
	s.t.Helper()
	p = s.newPhotos(folder)
	s.work()
	restore = s.cutLink()
	p.startMove()
	p.awaitRisk()
	return p, s.awaitSession(lockstate.Absent), restore
}

// finish checks that both programs go on, that the image is still locked, and what the desktop reads.
func (s *story) finish() {
	s.t.Helper()
	s.work()
	checkLocked(s.t, s.desktop.Path(imagePath))
	s.image.quit()
	s.image.check(s.desktop.Path(imagePath))
	s.database.closeAndCheck(s.desktop.Path(databasePath))
	s.Run("fsck")
}

// TestALaptopGoesAway has one gap without a rival. In a second one, a rival changes a file that the laptop has written.
func TestALaptopGoesAway(t *testing.T) {
	s := startStory(t)

	photos, session, restore := s.leave("photos/monday")
	s.Run("status") // an absent mount is no fault
	restore()
	photos.checkAllInPlace()
	s.checkNothingRescued()
	if now := s.awaitSession(lockstate.Active); now != session {
		t.Fatalf("session %d was replaced by %d, although nobody needed its locks", session, now)
	}

	s.writeSynced(s.laptop, todoPath, "from the laptop")
	photos, _, restore = s.leave("photos/tuesday")
	s.writeSynced(s.desktop, todoPath, "from the desktop")
	s.checkFenced()
	restore()
	photos.checkNoneLost()
	expect.Content(t, s.laptop.Path(todoPath), "from the desktop")
	s.finish()
}

// TestRivalChangesAListedFolder makes the session lapse, which loses nothing.
func TestRivalChangesAListedFolder(t *testing.T) {
	tier.Long(t)
	s := startStory(t)
	expect.Names(t, s.laptop.Path("music"))

	photos, session, restore := s.leave("photos/monday")
	s.writeSynced(s.desktop, "music/song", "la")
	s.awaitSession(lockstate.Absent) // and not fenced
	restore()

	photos.checkAllInPlace()
	expect.Names(t, s.laptop.Path("music"), "song")
	if s.awaitSession(lockstate.Active) == session {
		t.Fatalf("session %d goes on, although it has lost a shared lock", session)
	}
	s.finish()
	s.checkNothingRescued()
}

// TestRivalLocksTheImage has a rival come and go. The lock is free afterwards, but the laptop must not get it back.
func TestRivalLocksTheImage(t *testing.T) {
	tier.Long(t)
	s := startStory(t)

	photos, _, restore := s.leave("photos/monday")
	if out, err := lockImage(s.desktop.Path(imagePath)); err != nil {
		t.Fatalf("the rival does not get the absent mount's lock: %v\n%s", err, out)
	}
	s.checkFenced()
	restore()

	photos.checkNoneLost()
	expect.Contains(t, s.image.tryWrite(), "Input/output error")
	s.image.check(s.desktop.Path(imagePath))
	s.database.insert()
	s.database.closeAndCheck(s.desktop.Path(databasePath))
}

// TestSleep stops the mount process twice. The second sleep ends in a fence, as that of a night usually does.
func TestSleep(t *testing.T) {
	tier.Long(t)
	s := startStory(t)

	photos := s.newPhotos("photos/monday")
	s.work()
	photos.startMove()
	photos.awaitRisk()
	wake := s.sleep()
	session := s.awaitSession(lockstate.Absent)
	wake()
	photos.checkAllInPlace()
	if now := s.awaitSession(lockstate.Active); now != session {
		t.Fatalf("session %d was replaced by %d, although nobody needed its locks", session, now)
	}

	s.writeSynced(s.laptop, todoPath, "from the laptop")
	s.work()
	wake = s.sleep()
	s.awaitSession(lockstate.Absent)
	must(t, os.Remove(s.desktop.Path(todoPath)))
	s.checkFenced()
	wake()
	expect.Names(t, s.laptop.Path("lists"))
	s.finish()
	s.checkNothingRescued()
}
