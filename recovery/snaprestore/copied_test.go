package snaprestore

import (
	"maps"
	"path"
	"slices"
	"testing"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// moveByCopy does what mv does across a quota's border. Each file's text is its name.
func (m *mount) moveByCopy(from, to string) {
	attr := expect.Value(m.find(from))
	if !m.tree()[from].isDir {
		m.put(to, path.Base(from))
	} else {
		m.mkdir(to)
		for _, name := range m.names(attr.Ino) {
			m.moveByCopy(path.Join(from, name), path.Join(to, name))
		}
	}
	m.set(to, fs.SetAttr{Mtime: &attr.Mtime})
	m.removeAll(from)
}

// withDiary adds a folder to the album, and takes the snapshot "last".
func (l *timeline) withDiary() {
	l.mkdir("/anna", "/album/diary", "/album/diary/may", "/album/diary/may/empty")
	for _, p := range []string{"/album/diary/may/1", "/album/diary/may/2", "/album/letter"} {
		l.put(p, path.Base(p))
	}
	l.take("last")
}

func (l *timeline) wantRemoved(top string, want ...string) {
	l.t.Helper()
	found, err := l.find(top)
	must(l.t, err)
	var got []string
	for _, removal := range found.List {
		got = slices.AppendSeq(got, maps.Keys(removal.Paths))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		l.t.Errorf("the removed paths are %q, want %q", got, want)
	}
}

func TestMoveByCopyIsNoRemoval(t *testing.T) {
	for name, afterwards := range map[string]func(*timeline){
		"nothing":            func(*timeline) {},
		"one file is edited": func(l *timeline) { l.put("/anna/private/may/2", "edited") },
		"the copies are removed later": func(l *timeline) {
			l.take("moved")
			l.removeAll("/anna")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTimeline(t)
			l.withDiary()
			l.moveByCopy("/album/diary", "/anna/private")
			l.moveByCopy("/album/letter", "/anna/renamed")
			l.removeAll("/album/note")
			afterwards(l)
			l.wantRemoved("/album", "/album/note")
			l.undelete("/album", "last", 0)
			l.wantAbsent("/album/diary")
		})
	}
}

func TestRemovalBesideACopyStaysOne(t *testing.T) {
	l := newTimeline(t)
	l.withDiary()
	l.mkdir("/anna/may")
	l.moveByCopy("/album/diary/may/1", "/anna/may/1")
	l.put("/anna/other", "LETTER")
	l.set("/anna/other", fs.SetAttr{Mtime: new(l.tree()["/album/letter"].mtime)})
	l.removeAll("/album/diary")
	l.removeAll("/album/letter")
	l.wantRemoved("/album", "/album/diary", "/album/diary/may", "/album/diary/may/2", "/album/diary/may/empty", "/album/letter")
	l.undelete("/album", "last", 0)
	l.ino("/album/diary/may/2")
}

func TestMoveByCopyReturnsOnRequest(t *testing.T) {
	l := newTimeline(t)
	l.withDiary()
	l.moveByCopy("/album/letter", "/anna/letter")
	found, err := l.find("/album")
	expect.Error(t, err, errors.KindNotExist, "--with-copied")
	if !slices.Equal(found.Copied, []string{"/album/letter"}) {
		t.Errorf("%+v", found)
	}
	l.withCopied = true
	l.wantRemoved("/album", "/album/letter")
}

// GNU mv makes the directories anew, and renames the files.
func TestMoveOfEachFileIsNoRemovalOfItsDirectory(t *testing.T) {
	l := newTimeline(t)
	l.withDiary()
	l.mkdir("/anna/diary", "/anna/diary/may", "/anna/diary/may/empty")
	l.rename("/album/diary/may/1", "/anna/diary/may/1")
	l.rename("/album/diary/may/2", "/anna/diary/may/2")
	l.removeAll("/album/diary")
	l.wantNothingRemoved("/album")
}
