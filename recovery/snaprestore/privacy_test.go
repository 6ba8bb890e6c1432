package snaprestore

import (
	"slices"
	"testing"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/vocab/quota"
)

// tryUndelete undeletes the removal that follows a snapshot, and expects failures at just the given paths.
func (l *timeline) tryUndelete(path, snapshot string, wantFailures ...string) {
	l.t.Helper()
	found, err := l.find(path)
	must(l.t, err)
	var report Report
	for _, removal := range found.List {
		if removal.Before.Name == snapshot {
			report = l.restore(removal.Before.View, Options{Path: path, Revives: true, OnlyMissing: true, Only: removal.Paths})
		}
	}
	var failures []string
	for _, f := range report.Failures {
		failures = append(failures, f.Path)
	}
	if !slices.Equal(failures, wantFailures) {
		l.t.Errorf("%+v, want failures at %q", report, wantFailures)
	}
}

func (m *mount) wantAbsent(p string) {
	m.t.Helper()
	if _, err := m.find(p); err == nil {
		m.t.Errorf("%s is back", p)
	}
}

func (m *mount) setMode(p string, mode uint32) { m.set(p, fs.SetAttr{Mode: &mode}) }

func TestUndeleteShowsNothingThatWasWrittenInPrivate(t *testing.T) {
	l := newTimeline(t)
	l.mkdir("/private")
	l.setMode("/private", 0o700)
	l.link("/album/one", "/private/one")
	l.take("last")
	want := l.tree()["/album/one"]
	l.removeAll("/album/one")
	l.writePooled("/private/one", 7, 3)
	l.tryUndelete("/album", "last")
	if got := l.tree()["/album/one"]; got.ino == want.ino || !got.equals(want) {
		t.Errorf("the public name leads to the private version: %v", got)
	}
}

func TestUndeleteMakesNoPublicCopyOfAPrivateFile(t *testing.T) {
	l := newTimeline(t)
	l.link("/album/one", "/one")
	l.take("last")
	l.removeAll("/one")
	l.chmod("/album/one")
	must(t, l.SetQuota(ctx, l.ino("/album"), quota.Amount{Files: 100}))
	must(t, l.WalkQuota(ctx, l.ino("/album")))
	l.tryUndelete("/one", "last", "/one")
	l.wantAbsent("/one")
}

func TestUndeleteKeepsPrivateFilesOutOfAnOpenDirectory(t *testing.T) {
	for name, open := range map[string]fs.SetAttr{
		"mode":  {Mode: new(uint32(0o755))},
		"owner": {Mode: new(uint32(0o750)), UID: new(uint32(1002))},
		"group": {Mode: new(uint32(0o750)), GID: new(uint32(1002))},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTimeline(t)
			l.mkdir("/diary", "/diary/may")
			l.write("/diary/may/1", 0, 1, 10)
			l.setMode("/diary", 0o750)
			l.take("last")
			l.removeAll("/diary")
			l.mkdir("/diary", "/diary/may")
			l.set("/diary", open)
			l.tryUndelete("/diary/may", "last", "/diary", "/diary/may", "/diary/may/1")
			l.wantAbsent("/diary/may/1")
			l.setMode("/diary", 0o700)
			l.set("/diary", fs.SetAttr{UID: new(uint32(0))})
			l.tryUndelete("/diary", "last")
			l.ino("/diary/may/1")
		})
	}
}

func TestUndeleteHeedsTheACLsOfDirectories(t *testing.T) {
	withGuest := func(guest, group, others uint16) layout.ACL {
		return layout.ACL{{Tag: layout.ACLUserObj, Perm: 7}, {Tag: layout.ACLUser, Perm: guest, ID: 1002},
			{Tag: layout.ACLGroupObj, Perm: group}, {Tag: layout.ACLMask, Perm: 5}, {Tag: layout.ACLOther, Perm: others}}
	}
	refused := []string{"/diary", "/diary/1"}
	for name, c := range map[string]struct {
		mode         uint32
		old, now     layout.ACL
		wantFailures []string
	}{
		"a guest is new":             {0o750, nil, withGuest(5, 5, 0), refused},
		"the group was shut out":     {0o750, withGuest(5, 0, 0), nil, refused},
		"a guest was shut out":       {0o755, withGuest(0, 5, 5), nil, refused},
		"a guest is gone":            {0o750, withGuest(5, 5, 0), nil, nil},
		"the same ACL":               {0o750, withGuest(5, 0, 0), withGuest(5, 0, 0), nil},
		"an ACL has shut nobody out": {0o755, withGuest(5, 5, 5), nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTimeline(t)
			makeDiary := func(acl layout.ACL) {
				l.mkdir("/diary")
				l.setMode("/diary", c.mode)
				if acl != nil {
					must(t, l.SetXattr(ctx, nil, l.ino("/diary"), layout.XattrACLAccess, acl.Encode(), 0))
				}
			}
			makeDiary(c.old)
			l.write("/diary/1", 0, 1, 10)
			l.take("last")
			l.removeAll("/diary")
			makeDiary(c.now)
			l.tryUndelete("/diary", "last", c.wantFailures...)
			if _, err := l.mount.find("/diary/1"); (err == nil) != (c.wantFailures == nil) {
				t.Errorf("the lookup of the file: %v", err)
			}
		})
	}
}

func TestUndeleteHeedsAGroupThatWasShutOut(t *testing.T) {
	l := newTimeline(t)
	l.mkdir("/diary")
	l.setMode("/diary", 0o705)
	l.write("/diary/1", 0, 1, 10)
	l.take("last")
	l.removeAll("/diary")
	l.mkdir("/diary")
	l.setMode("/diary", 0o755)
	l.tryUndelete("/diary", "last", "/diary", "/diary/1")
	l.wantAbsent("/diary/1")
}
