package fs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/fs/layout"
)

// accessOf describes an inode's owner, group, mode and ACLs, and whether bob may read it.
func (m *mount) accessOf(ino Ino) string {
	a := m.attr(ino)
	text := fmt.Sprintf("%d:%d %o", a.UID, a.GID, a.Mode&0o7777)
	if _, err := m.GetXattr(ctx, root, ino, layout.XattrACLDefault); err == nil {
		text += " default"
	}
	if m.Access(ctx, bob, ino, layout.MayRead) == nil {
		text += " bob"
	}
	return text
}

type accessStep func(*mount, Ino)

func stepChmod(mode uint32) accessStep {
	return func(m *mount, ino Ino) { m.setAttr(ino, SetAttr{Mode: &mode}) }
}

func stepChown(uid, gid uint32) accessStep {
	return func(m *mount, ino Ino) { m.setAttr(ino, SetAttr{UID: &uid, GID: &gid}) }
}

func stepACL(name string, forBob, forOthers uint16) accessStep {
	acl := layout.ACL{{Tag: layout.ACLUserObj, Perm: 7}, {Tag: layout.ACLUser, Perm: forBob, ID: bob.UID},
		{Tag: layout.ACLGroupObj, Perm: 5}, {Tag: layout.ACLMask, Perm: 5}, {Tag: layout.ACLOther, Perm: forOthers}}
	return func(m *mount, ino Ino) { m.must(m.SetXattr(ctx, root, ino, name, acl.Encode(), 0)) }
}

func TestLostRestrictionIsRedone(t *testing.T) {
	type steps = []accessStep
	const acl = layout.XattrACLAccess
	removeACL := func(m *mount, dir Ino) { m.must(m.RemoveXattr(ctx, root, dir, acl)) }
	removeSecret := func(m *mount, dir Ino) { m.must(m.Unlink(ctx, root, dir, "secret")) }
	addFile := func(m *mount, dir Ino) { m.saveAs(root, dir, "new", "") }
	for name, c := range map[string]struct {
		durable, lost, rival steps
		want                 string
	}{
		"chmod":             {lost: steps{stepChmod(0o700)}, want: "1000:100 700"},
		"sticky":            {lost: steps{stepChmod(0o1750)}, want: "1000:100 1750"},
		"chown":             {lost: steps{stepChown(7, 100)}, rival: steps{addFile}, want: "7:100 750"},
		"chgrp":             {lost: steps{stepChown(1000, 7)}, want: "1000:7 750"},
		"ACL removed":       {durable: steps{stepACL(acl, 5, 0)}, lost: steps{removeACL}, want: "1000:100 750"},
		"ACL masked":        {durable: steps{stepACL(acl, 5, 0)}, lost: steps{stepChmod(0o700)}, want: "1000:100 700"},
		"ACL that denies":   {durable: steps{stepChmod(0o755)}, lost: steps{stepACL(acl, 0, 5)}, want: "1000:100 755"},
		"default ACL":       {lost: steps{stepACL(layout.XattrACLDefault, 0, 0)}, want: "1000:100 750 default"},
		"wider mode":        {lost: steps{stepChmod(0o755)}, want: "1000:100 750"},
		"wider ACL":         {lost: steps{stepACL(acl, 5, 0)}, want: "1000:100 750"},
		"taken back":        {lost: steps{stepChmod(0o700), stepChmod(0o750)}, want: "1000:100 750"},
		"changed meanwhile": {lost: steps{stepChmod(0o700)}, rival: steps{stepChmod(0o775)}, want: "1000:100 775 bob"},
		"other contents":    {lost: steps{removeSecret, stepChown(bob.UID, bob.GID)}, rival: steps{addFile}, want: "1000:100 700"},
		"lost new file":     {lost: steps{addFile, stepChown(1000, 7)}, want: "1000:7 750"},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				dir := l.mkdirAs(alice, RootIno, "dir", 0o750)
				l.saveAs(alice, dir, "secret", "text")
				run := func(m *mount, steps steps) {
					for _, step := range steps {
						step(m, dir)
					}
				}
				run(l.mount, c.durable)
				l.leave()
				run(l.mount, c.lost)
				l.fence()
				l.asRival(func(m *mount) { run(m, c.rival) })
				l.resume(-1, 0)
				if got := l.accessOf(dir); got != c.want {
					t.Errorf("the first call sees %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestRestrictionOutlastsFencesAndIsRedoneOnce(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		ino := l.saveAs(alice, RootIno, "f", blocks("ab"))
		l.forget(ino)
		l.leave()
		l.writeAt(ino, blocks("n"), 0)
		stepChmod(0o600)(l.mount, ino)
		l.fence()
		l.resume(0, 0)
		l.fence()
		wantFiles(t, l.comeBack(), map[string]string{"f": blocks("nb")})
		if got := l.accessOf(ino); got != "1000:100 600" {
			t.Errorf("after two fences, the file has %s", got)
		}
		stepChmod(0o644)(l.mount, ino)
		l.fence()
		l.comeBack()
		if got := l.accessOf(ino); got != "1000:100 644 bob" {
			t.Errorf("after its owner has opened it again, the file has %s", got)
		}
	})
}

func TestRescueGoesToTheWriter(t *testing.T) {
	appendAs := func(c *Caller) accessStep {
		return func(m *mount, ino Ino) {
			m.openAs(c, ino, syscall.O_WRONLY|syscall.O_APPEND, func(h Handle) { m.write(h, "more", 0) })
		}
	}
	copyAsRoot := func(m *mount, _ Ino) {
		stepChown(alice.UID, alice.GID)(m, m.saveAs(root, m.resolve("private").Ino, "f", "text"))
	}
	renameAs := func(c *Caller) accessStep {
		return func(m *mount, _ Ino) { m.must(m.Rename(ctx, c, RootIno, "f", RootIno, "f.1", 0)) }
	}
	moveAsRoot := func(m *mount, _ Ino) { m.must(m.Rename(ctx, root, RootIno, "f", m.resolve("private").Ino, "f", 0)) }
	for name, c := range map[string]struct {
		lost    []accessStep
		folders string
	}{
		"root copies":    {[]accessStep{copyAsRoot}, "[0]"},
		"root moves":     {[]accessStep{appendAs(alice), moveAsRoot, appendAs(root)}, "[0]"},
		"root rotates":   {[]accessStep{appendAs(alice), renameAs(root)}, "[1000]"},
		"unknown mover":  {[]accessStep{appendAs(root), renameAs(nil)}, "[0]"},
		"bob appends":    {[]accessStep{appendAs(bob)}, "[1001]"},
		"three append":   {[]accessStep{appendAs(alice), appendAs(bob), appendAs(root)}, "[1000 1001]"},
		"unknown caller": {[]accessStep{appendAs(&Caller{UID: ^uint32(0), GID: ^uint32(0)})}, "[1000]"},
	} {
		t.Run(name, func(t *testing.T) {
			withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
				l.mkdirAs(root, RootIno, "private", 0o700)
				ino := l.saveAs(alice, RootIno, "f", "text")
				l.leave()
				for _, step := range c.lost {
					step(l.mount, ino)
				}
				l.fence()
				l.resume(-1, 0)
				time.Sleep(time.Minute)
				var folders []string
				copies := l.files(l.resolve("dfs-rescued").Ino)
				for _, path := range slices.Sorted(maps.Keys(copies)) {
					uid, _, _ := strings.Cut(path, "/")
					folders = append(folders, uid)
					for _, user := range []*Caller{alice, bob} {
						if reaches := l.reaches(user, "dfs-rescued/"+path); reaches != (uid == fmt.Sprint(user.UID)) {
							t.Errorf("user %d reaches %s: %v", user.UID, path, reaches)
						}
					}
					if got := l.accessOf(copies[path]); got != "1000:100 644 bob" {
						t.Errorf("%s has %s", path, got)
					}
				}
				if fmt.Sprint(folders) != c.folders {
					t.Errorf("the users %v have a copy, want %s", folders, c.folders)
				}
			})
		})
	}
}

func TestRescueShowsWriterNothingPrivate(t *testing.T) {
	withLaptop(t, roomy, Options{}, func(t *testing.T, l *laptop) {
		ino := l.saveAs(alice, RootIno, "f", blocks("ab"))
		l.forget(ino)
		l.leave()
		l.openAs(bob, ino, syscall.O_WRONLY, func(h Handle) { l.write(h, blocks("n"), 0) })
		l.fence()
		l.asRival(func(m *mount) {
			stepChmod(0o600)(m, ino)
			m.writeAt(ino, blocks("s"), blockSize)
		})
		wantFiles(t, l.comeBack(), map[string]string{"f (changed meanwhile)": blocks("n.")})
	})
}
