package sim

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"dfs/fs"
	"dfs/internal/vocab/away"
)

// This file checks the promise: while the mount process lives, a closed file ends up in its place or in the rescue folder.

var (
	rescuePrefix = regexp.MustCompile(`^` + away.RescueFolder + `/0/[^/]+/`)
	rescueMark   = regexp.MustCompile(fmt.Sprintf(` \((%s|%s|\d+)\)`, away.ChangedSuffix, away.IncompleteSuffix))
)

// foundFile is a file of a folder, or a rescued copy of one.
type foundFile struct {
	entry
	oldPath string
	content []byte
}

func (f foundFile) isRescued() bool { return rescuePrefix.MatchString(f.path) }
func (f foundFile) isMarked() bool  { return strings.Contains(f.name, away.ChangedSuffix) }

// fate is what has become of a closed file.
type fate = event

const (
	inPlace       fate = "closed files in their place"
	rescuedWhole  fate = "closed files rescued whole"
	rescuedMarked fate = "closed files rescued with a rival's change"
	overwritten   fate = "closed files removed or overwritten later"
	lostForGood   fate = "closed files lost"
)

// checkPromises also waits for the rescues of the rivals, which may have lost changes to the same files.
func (w *world) checkPromises(folders []*folder) {
	for _, f := range folders {
		w.await("the rescues of "+f.m.name, f.m, f.settle)
	}
	for _, f := range folders {
		f.checkPromise(w.mounts[1])
	}
}

// checkPromise waits for the end of the rescues, and looks for each document through reader. It is for times without
// faults. It returns the whole tree.
func (f *folder) checkPromise(reader *mount) (all []entry) {
	var files []foundFile
	f.w.await("the rescues of "+f.m.name, f.m, f.settle)
	f.w.await("the files of "+f.name, reader, func(c client) (err error) {
		if all, err = c.tree(fs.RootIno, ""); err == nil {
			files, err = f.readFiles(c, all)
		}
		return err
	})
	if !f.w.ok() {
		return nil
	}
	for _, d := range f.docs {
		if !d.isDue {
			continue
		}
		found := slices.DeleteFunc(slices.Clone(files), func(o foundFile) bool { return !slices.Contains(d.paths, o.oldPath) })
		fate := f.fateOf(d, found)
		f.w.count(fate)
		if fate == lostForGood {
			f.w.fail("promise: %s, closed at %v with %d bytes, is neither in its place nor rescued; there is %s",
				d.paths, d.closed, len(d.content), describeFiles(found))
		}
	}
	return all
}

// await repeats a step on m until it succeeds.
func (w *world) await(what string, m *mount, step func(client) error) {
	for began := time.Now(); w.ok(); time.Sleep(100 * time.Millisecond) {
		err := fmt.Errorf("%s does not run", m.name)
		if c, isRunning := m.client(); isRunning {
			err = step(c)
		}
		if err == nil {
			return
		}
		if time.Since(began) > healBy {
			w.fail("waited %v for %s: %v", healBy, what, err)
		}
	}
}

func (f *folder) readFiles(c client, all []entry) (files []foundFile, err error) {
	for _, e := range all {
		file := foundFile{entry: e, oldPath: e.path}
		for _, addition := range []*regexp.Regexp{rescuePrefix, rescueMark, movedSuffix} {
			file.oldPath = addition.ReplaceAllString(file.oldPath, "")
		}
		if e.isDir || !strings.HasPrefix(file.oldPath, f.name+"/") {
			continue
		}
		if file.content, err = c.readFile(e.dir, e.name); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// fateOf judges a document by the files that have its path. A rival's removal excuses the loss only if the rival has
// seen this version, or may have: a version that was lost before must be rescued.
func (f *folder) fateOf(d *document, found []foundFile) fate {
	if i := slices.IndexFunc(found, func(o foundFile) bool { return bytes.Equal(o.content, d.content) }); i >= 0 {
		if found[i].isRescued() {
			return rescuedWhole
		}
		return inPlace
	}
	removals := slices.DeleteFunc(slices.Clone(f.removals), func(r removal) bool { return !slices.Contains(d.paths, r.path) })
	mayHaveSeen := func(r removal) bool { return r.began <= d.closed || bytes.Equal(r.seen, d.content) }
	switch {
	case len(removals) > 0 && slices.ContainsFunc(found, d.isPartlyIn):
		return rescuedMarked
	case d.isReplaced || slices.ContainsFunc(removals, mayHaveSeen):
		return overwritten
	}
	return lostForGood
}

// isPartlyIn reports whether o is a marked copy with the document's last write. The rest may have been durable.
func (d *document) isPartlyIn(o foundFile) bool {
	return o.isMarked() && len(o.content) == len(d.content) &&
		bytes.HasSuffix(o.content, d.content[len(d.content)-contentUnit:])
}

func describeFiles(files []foundFile) (names []string) {
	for _, f := range files {
		names = append(names, fmt.Sprintf("%s with %d bytes", f.path, len(f.content)))
	}
	return names
}
