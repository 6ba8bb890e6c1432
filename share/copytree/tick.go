package copytree

import (
	"cmp"
	"os"
	"time"
)

// tickMax is the coarsest resolution of modification times, that of FAT.
const tickMax = 2 * time.Second

// device identifies a file system on either side of a copy.
type device struct {
	fs  FS
	dev uint64
}

// hasTimeOf reports whether the existing target has the source's time, as exactly as its file system can store it.
// Within one tick only the size can tell two versions apart.
func (c *copier) hasTimeOf(to Path, existing, source os.FileInfo) bool {
	lag := source.ModTime().Sub(existing.ModTime())
	if lag == 0 {
		return true
	}
	isAlike := existing.Mode().Type() == source.Mode().Type() && existing.Size() == source.Size()
	if !c.Preserve || !isAlike || lag < 0 || lag >= tickMax {
		return false
	}
	key := device{to.FS.side(), statOf(existing).Dev}
	if _, isKnown := c.ticks[key]; !isKnown {
		tick, err := measureTick(to, existing)
		if err != nil {
			return false // the copy meets that error too
		}
		c.ticks[key] = tick
	}
	return lag < c.ticks[key]
}

// measureTick returns the resolution of a file's modification time. It sets the time back by 1 ns, sees how far that is
// rounded down, and restores it. If the process dies in between, the file is only copied once more.
func measureTick(p Path, info os.FileInfo) (_ time.Duration, err error) {
	if info.Mode().IsRegular() {
		if p, err = followLinks(p); err != nil {
			return 0, err
		}
	}
	accessed, modified := time.Unix(statOf(info).Atim.Unix()), info.ModTime()
	if err := p.FS.Lchtimes(p.Name, accessed, modified.Add(-time.Nanosecond)); err != nil {
		return 0, err
	}
	rounded, err := p.lstat()
	if err = cmp.Or(err, p.FS.Lchtimes(p.Name, accessed, modified)); err != nil {
		return 0, err
	}
	return modified.Sub(rounded.ModTime()), nil
}
