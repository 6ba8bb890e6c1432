package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"

	"dfs/fs"
)

// chores are jobs of two steps, with a gap between them. The user does not know whether a fence has undone the first
// steps, and goes on with the second ones:
//
//	mv inbox/album inbox/film photos/    rm -r inbox
//	prog >doc.tmp                        mv doc.tmp doc
//	chmod 700 letters                    a save in letters
type chores struct {
	w                                  *world
	name                               string
	top, inbox, album, photos, letters fs.Ino
	photo, film, oldDoc, newDoc        []byte
}

// newChores makes the files in a new directory. The laptop has none of them in its cache if c is another mount.
func (w *world) newChores(c client, rng *rand.Rand, prefix string) (ch *chores, err error) {
	ch = &chores{w: w, name: fmt.Sprint(prefix, "-chores", w.number())}
	mkdir := func(parent fs.Ino, name string) (dir fs.Ino) {
		if err == nil {
			dir, err = c.directory(parent, name)
		}
		return dir
	}
	ch.top = mkdir(fs.RootIno, ch.name)
	ch.inbox = mkdir(ch.top, "inbox")
	ch.album = mkdir(ch.inbox, "album")
	ch.photos = mkdir(ch.top, "photos")
	ch.letters = mkdir(ch.top, "letters")
	if err != nil {
		return nil, err
	}
	for _, content := range []*[]byte{&ch.photo, &ch.film, &ch.oldDoc, &ch.newDoc} {
		*content = w.newContent(rng, 2*smallBytes)
	}
	return ch, cmp.Or(c.writeFile(ch.album, "photo", 0, ch.photo), c.writeFile(ch.inbox, "film", 0, ch.film),
		c.writeFile(ch.top, "doc", 0, ch.oldDoc), c.writeFile(ch.top, "doc.tmp", 0, nil), c.SyncAll(c.process))
}

func (ch *chores) begin(c client) error {
	_, err := c.SetAttr(c.process, nobody, ch.letters, 0, fs.SetAttr{Mode: new(uint32(0o700))})
	return cmp.Or(err,
		c.Rename(c.process, nobody, ch.inbox, "album", ch.photos, "album", 0),
		c.Rename(c.process, nobody, ch.inbox, "film", ch.photos, "film", 0),
		c.writeFile(ch.top, "doc.tmp", syscall.O_TRUNC, ch.newDoc))
}

// finish goes on after an error, as rm -r does.
func (ch *chores) finish(c client) {
	if e, err := c.GetAttr(c.process, nobody, ch.letters); err == nil && e.Attr.Mode&0o077 != 0 {
		ch.w.fail("%s/letters has the mode %o after a chmod 700", ch.name, e.Attr.Mode)
	}
	entries, _ := c.tree(ch.inbox, "")
	for _, e := range entries {
		if err := c.remove(e); err != nil {
			ch.w.count(choreRefused)
		}
	}
	if err := c.Rename(c.process, nobody, ch.top, "doc.tmp", ch.top, "doc", 0); err != nil {
		ch.w.count(choreRefused)
	}
}

// check looks for each file in the whole tree, after the rescues.
func (ch *chores) check(c client, all []entry) error {
	missing := [][]byte{ch.photo, ch.film, ch.newDoc}
	for _, e := range all {
		if e.isDir || !strings.Contains(e.path, ch.name) {
			continue
		}
		content, err := c.readFile(e.dir, e.name)
		if err != nil {
			return err
		}
		isContent := func(want []byte) bool { return bytes.Equal(content, want) }
		if e.path == ch.name+"/doc" && !isContent(ch.oldDoc) && !isContent(ch.newDoc) {
			ch.w.fail("%s is neither its old nor its new version", e.path)
		}
		missing = slices.DeleteFunc(missing, isContent)
	}
	if len(missing) > 0 {
		ch.w.fail("%d files of %s exist nowhere", len(missing), ch.name)
	}
	return nil
}
