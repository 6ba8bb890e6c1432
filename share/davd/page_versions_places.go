package davd

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"dfs/internal/vocab/bytime"
)

const (
	// placesAttr has a line for each formerPlace of a file, the oldest first. Nothing else leads from a moved file to its
	// versions: an inode does not know its folder, and each upload onto a file makes a new inode.
	placesAttr = "user.dfs.places"
	placesMax  = 8
)

// formerPlace is where a file was before a move. It has no names, because the file may have left a private folder.
type formerPlace struct {
	snapshot string // the newest one before the move, as byTime names it
	folder   uint64 // an inode number
	nameHash string
}

func (p formerPlace) String() string { return fmt.Sprintln(p.snapshot, p.folder, p.nameHash) }

func hashOfName(name string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%x", sum[:4])
}

// formerPlaces skips the lines that it does not understand.
func (x *exchange) formerPlaces(name string) (places []formerPlace, _ error) {
	text, err := x.Files.Getxattr(name, placesAttr)
	for line := range strings.Lines(string(text)) {
		var p formerPlace
		_, scanErr := fmt.Sscanln(line, &p.snapshot, &p.folder, &p.nameHash)
		if _, timeErr := time.Parse(bytime.Layout, p.snapshot); scanErr == nil && timeErr == nil {
			places = append(places, p)
		}
	}
	return places, unlessHidden(unless(syscall.ENODATA, err))
}

// noteFormerPlace notes only the first move after a snapshot, because no snapshot has the places in between.
func (x *exchange) noteFormerPlace(from, to string) error {
	snapshots, err := x.Files.ReadDir(byTime)
	if err != nil || len(snapshots) == 0 {
		return err
	}
	newest := snapshots[len(snapshots)-1].Name()
	places, err := x.formerPlaces(to)
	isNoted := len(places) > 0 && places[len(places)-1].snapshot >= newest
	if err != nil || isNoted {
		return err
	}
	folder, err := x.Files.Stat(path.Dir(from))
	if err != nil {
		return err
	}
	places = append(places, formerPlace{snapshot: newest, folder: inode(folder), nameHash: hashOfName(path.Base(from))})
	var text []byte
	for _, place := range places[max(0, len(places)-placesMax):] {
		text = append(text, place.String()...)
	}
	return x.Files.Setxattr(to, placesAttr, text, 0)
}

// fileTrail follows a file back through the snapshots: by its former places, and within one folder also by its inode.
// Like a trail it yields paths, so the nodes check the user's permissions in each snapshot.
type fileTrail struct {
	*exchange
	places   []formerPlace // not reached yet
	folder   *trail        // nil while that is the file's present folder
	name     string        // "" if a listing must find it
	nameHash string        // of the last place reached
	ino      uint64        // in the last snapshot that had the file
	isLost   bool          // a listing has not found it, so none is repeated before the next place
}

// pathIn returns the file's path in a snapshot, or ENOENT. The snapshots must come newest first.
func (t *fileTrail) pathIn(s snapshotFolder) (_ string, err error) {
	for len(t.places) > 0 && t.places[len(t.places)-1].snapshot >= path.Base(s.root) {
		last := len(t.places) - 1
		folder := &trail{exchange: t.exchange, steps: []step{{ino: t.places[last].folder}}}
		*t = fileTrail{exchange: t.exchange, places: t.places[:last], folder: folder, nameHash: t.places[last].nameHash, ino: t.ino}
	}
	dir := s.path
	if t.folder != nil {
		if dir, err = t.folder.pathIn(s.root); err != nil {
			return "", err
		}
	}
	stat, err := t.Files.Lstat(path.Join(dir, t.name))
	if t.name == "" || isMissing(err) {
		stat, err = t.findIn(dir)
	}
	if err != nil {
		return "", err
	}
	t.name = stat.Name()
	t.ino = liveInode(stat)
	return path.Join(dir, t.name), nil
}

func (t *fileTrail) findIn(dir string) (found os.FileInfo, _ error) {
	if t.isLost {
		return nil, syscall.ENOENT
	}
	err := t.eachEntry(dir, func(entry os.FileInfo) error {
		hasName := found == nil && hashOfName(entry.Name()) == t.nameHash
		if hasName || liveInode(entry) == t.ino {
			found = entry
		}
		return t.http.Context().Err()
	})
	if err == nil && found == nil {
		t.isLost = true
		return nil, syscall.ENOENT
	}
	return found, err
}
