package davd

import (
	"errors"
	"hash/maphash"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/bytime"
	"dfs/internal/vocab/withheld"
	"dfs/posixclient"
)

const (
	virtualTree = "/.dfs"
	byTime      = virtualTree + "/" + bytime.Dir

	// deletedMax bounds the reply to a search for deleted entries.
	deletedMax = 1000
	// comparedMax bounds the entries of the folder in which that search looks.
	comparedMax = 250_000
)

var errEnough = errors.New("the reply is full")

// pageVersions searches the snapshots for earlier versions and deleted entries.
type pageVersions struct{ *exchange }

// history is the reply to a search of the snapshots. The newest version comes first.
type history struct {
	Snapshots int       `json:"snapshots"`
	More      bool      `json:"more"`
	Withheld  bool      `json:"withheld"` // the folder had entries that the user may not see
	Versions  []version `json:"versions"`
}

// version is a file or a folder in a snapshot. Times are seconds since 1970.
type version struct {
	Name     string `json:"name"` // percent-encoded
	Href     string `json:"href"`
	Size     int64  `json:"size"`
	Modified int64  `json:"modified"`
	Snapshot int64  `json:"snapshot"`
	IsDir    bool   `json:"dir"`
}

// snapshotFolder is the request's folder in one snapshot, which may lack it.
type snapshotFolder struct {
	root, path string
	taken      time.Time
}

func (p pageVersions) versionOf(name string, stat os.FileInfo, taken time.Time) version {
	return version{Name: url.PathEscape(path.Base(name)), Href: p.href(name, stat.IsDir()), Size: stat.Size(),
		Modified: stat.ModTime().Unix(), Snapshot: taken.Unix(), IsDir: stat.IsDir()}
}

// search calls visit for each snapshot, and sends the result. It ignores the errors for what the user cannot reach.
func (p pageVersions) search(folder string, visit func(snapshotFolder, *history) error) error {
	trail, err := trailTo(p.exchange, folder)
	if err != nil {
		return err
	}
	snapshots, err := p.Files.ReadDir(byTime)
	if err != nil {
		return err
	}
	found := &history{Snapshots: len(snapshots), Versions: []version{}}
	for _, snapshot := range slices.Backward(snapshots) {
		if err := p.http.Context().Err(); err != nil {
			return err
		}
		s := snapshotFolder{root: path.Join(byTime, snapshot.Name())}
		if s.path, err = trail.pathIn(s.root); err != nil {
			return err
		}
		if s.taken, err = time.Parse(bytime.Layout, snapshot.Name()); err != nil {
			return err
		}
		err = visit(s, found)
		if found.More = errors.Is(err, errEnough); found.More {
			break
		}
		if err := unlessHidden(err); err != nil {
			return err
		}
	}
	return p.sendJSON(found)
}

// ofFile lists the distinct earlier versions of a file that the user may read: under its name, and under former ones.
func (p pageVersions) ofFile() error {
	current, err := p.statIfExists(p.path)
	if err != nil {
		return err
	}
	former := &fileTrail{exchange: p.exchange, name: path.Base(p.path)}
	seen := map[fileVersion]bool{}
	if current != nil {
		seen[fileVersionOf(current)] = true
		former.ino = liveInode(current)
		if former.places, err = p.formerPlaces(p.path); err != nil {
			return err
		}
	}
	add := func(name string, taken time.Time, found *history) error {
		stat, err := p.Files.Stat(name)
		if err != nil || !stat.Mode().IsRegular() || seen[fileVersionOf(stat)] {
			return err
		}
		if err := p.Files.Access(name, unix.R_OK); err != nil {
			return err
		}
		seen[fileVersionOf(stat)] = true
		found.Versions = append(found.Versions, p.versionOf(name, stat, taken))
		return nil
	}
	return p.search(path.Dir(p.path), func(s snapshotFolder, found *history) error {
		present := path.Join(s.path, path.Base(p.path))
		if err := unlessHidden(add(present, s.taken, found)); err != nil {
			return err
		}
		name, err := former.pathIn(s)
		if err != nil || name == present {
			return err
		}
		return add(name, s.taken, found)
	})
}

// fileVersion is what etag compares, in a form that all snapshots share.
type fileVersion struct {
	ino              uint64
	size, mtimeNanos int64
}

func fileVersionOf(stat os.FileInfo) fileVersion {
	return fileVersion{ino: liveInode(stat), size: stat.Size(), mtimeNanos: stat.ModTime().UnixNano()}
}

// liveInode removes the bits with which posixclient tells the snapshots apart.
func liveInode(stat os.FileInfo) uint64 { return inode(stat) & (1<<fileconn.InoBits - 1) }

// isPlaceholder reports whether an entry of a snapshot stands for those that the user may not see.
func isPlaceholder(stat os.FileInfo) bool { return liveInode(stat) == withheld.Ino }

// knownEntries is a set of names and inodes, which takes little memory. An entry with a known inode was only renamed.
type knownEntries struct {
	seed   maphash.Seed
	hashes map[uint64]struct{}
}

// add reports whether the name and the inode are both new.
func (k knownEntries) add(stat os.FileInfo) (isNew bool) {
	before := len(k.hashes)
	k.hashes[maphash.String(k.seed, stat.Name())] = struct{}{}
	k.hashes[maphash.Comparable(k.seed, liveInode(stat))] = struct{}{}
	return len(k.hashes) == before+2
}

// deleted lists the entries that a folder has lost, each from the newest snapshot that has it.
func (p pageVersions) deleted() error {
	folder, err := p.statFolder()
	if err != nil {
		return err
	}
	known := knownEntries{seed: maphash.MakeSeed(), hashes: map[uint64]struct{}{}}
	compare := func(dir string, isNew func(os.FileInfo) error) error {
		return p.eachEntry(dir, func(stat os.FileInfo) error {
			if len(known.hashes) > 2*comparedMax {
				return refusal{http.StatusRequestEntityTooLarge, "this folder is too large to search; look in " + byTime}
			}
			if known.add(stat) {
				return isNew(stat)
			}
			return nil
		})
	}
	if err := compare(p.path, func(os.FileInfo) error { return nil }); err != nil {
		return err
	}
	return p.search(p.path, func(s snapshotFolder, found *history) error {
		then, err := p.Files.Stat(s.path)
		if err != nil || !then.IsDir() || hasSameEntries(then, folder) {
			return err
		}
		folder = then
		return compare(s.path, func(stat os.FileInfo) error {
			if isPlaceholder(stat) {
				found.Withheld = true
				return nil
			}
			if !isFindable(stat) {
				return nil
			}
			if len(found.Versions) == deletedMax {
				return errEnough
			}
			found.Versions = append(found.Versions, p.versionOf(path.Join(s.path, stat.Name()), stat, s.taken))
			return nil
		})
	})
}

// hasSameEntries relies on the ctime, which each change of a directory raises.
func hasSameEntries(a, b os.FileInfo) bool {
	statA, _ := posixclient.StatOf(a)
	statB, _ := posixclient.StatOf(b)
	return liveInode(a) == liveInode(b) && statA.Ctime.Equal(statB.Ctime)
}

// isTemporaryName reports whether a share uses such a name during an upload or a move.
func isTemporaryName(name string) bool { return strings.HasPrefix(name, ".dfs-") }

// isFindable reports whether a search shows an entry.
func isFindable(stat os.FileInfo) bool {
	return !isTemporaryName(stat.Name()) && (stat.IsDir() || stat.Mode().IsRegular())
}
