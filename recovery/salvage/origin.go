package salvage

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
)

const (
	originName    = "salvage.json"
	originMagic   = "dfs-salvage"
	originVersion = 1
)

// origin says what a DEST is a copy of.
type origin struct {
	Cluster  string          `json:"cluster,omitempty"`
	Snapshot string          `json:"snapshot,omitempty"`
	View     blockstore.View `json:"view,omitempty"`
	// DamagedStore names a store whose files are all uncertain. A run with another one must not count them as whole.
	DamagedStore string `json:"damaged_store,omitempty"`
	// Disks has the ids of the pool disks if there is no store. Further disks could then make any file longer.
	Disks []string `json:"disks,omitempty"`
	// Began is the time of the first run. Files whose own times are lost get it.
	Began time.Time `json:"began"`
}

func (o origin) encode() ([]byte, error) { return jsonfile.Encode(originMagic, originVersion, o) }

func (o origin) sameAs(other origin) bool {
	sameFiles := o.Cluster == other.Cluster && o.View == other.View
	return sameFiles && o.DamagedStore == other.DamagedStore && slices.Equal(o.Disks, other.Disks)
}

func (o origin) String() string {
	switch {
	case o.DamagedStore != "":
		return "the damaged store " + o.DamagedStore
	case o.Disks != nil:
		return "the pool disks " + strings.Join(o.Disks, ", ") + " without a store"
	case o.Snapshot != "":
		return "the snapshot " + o.Snapshot + " of cluster " + o.Cluster
	}
	return "the live files of cluster " + o.Cluster
}

// readOrigin returns nil for a DEST that is empty or absent. It refuses one with other contents.
func readOrigin(dest string) (*origin, error) {
	entries, err := os.ReadDir(dest)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		// FUSE and NFS show a file that is removed but open, such as this run's scratch file.
		isRemoved := strings.HasPrefix(e.Name(), ".fuse_hidden") || strings.HasPrefix(e.Name(), ".nfs")
		return isRemoved || e.Name() == "lost+found" || e.Name() == originName+".tmp"
	})
	if len(entries) == 0 {
		return nil, nil
	}
	content, err := os.ReadFile(filepath.Join(dest, originName))
	if os.IsNotExist(err) {
		return nil, errors.New(errors.KindNotEmpty, "%s is not empty, and is no earlier salvage; name a new directory", dest)
	}
	o := new(origin)
	if err == nil {
		err = jsonfile.Decode(content, originMagic, originVersion, o)
	}
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the file %s: %w; name a new directory", filepath.Join(dest, originName), err)
	}
	return o, nil
}

// settleOrigin returns the origin of the run that DEST continues, or else from with the present time.
func settleOrigin(dest string, from origin) (_ origin, isNew bool, _ error) {
	earlier, err := readOrigin(dest)
	switch {
	case err != nil:
		return from, false, err
	case earlier == nil:
		from.Began = time.Now().UTC().Truncate(time.Second)
		return from, true, nil
	case !earlier.sameAs(from):
		return from, false, errors.New(errors.KindForeign, "%s has a copy of %v, and this would be one of %v; name a "+
			"new directory", dest, earlier, from)
	}
	return *earlier, false, nil
}

func (o origin) save(dest string) error {
	content, err := o.encode()
	if err != nil {
		return err
	}
	return durable.WriteFile(dest, originName, content)
}

// checkDest refuses a DEST that is in use for something else, or that lies in one of the sources. The path must be
// absolute and clean. It returns DEST if that exists, and otherwise the directory above.
func checkDest(dest string, sources []string) (existing string, _ error) {
	existing = dest
	if _, err := os.Stat(dest); os.IsNotExist(err) {
		existing = filepath.Dir(dest)
	}
	existing, err := filepath.EvalSymlinks(existing)
	if err != nil {
		return "", errors.New(errors.KindOf(err), "cannot make %s: %w", dest, err)
	}
	for _, source := range sources {
		if info, err := os.Stat(source); err == nil && liesIn(existing, info) {
			return "", errors.New(errors.KindInvalid, "%s lies in %s, which must not be written; name a directory on "+
				"another disk", dest, source)
		}
	}
	_, err = readOrigin(dest)
	return existing, err
}

func liesIn(path string, dir os.FileInfo) bool {
	for ; ; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, dir) {
			return true
		}
		if path == filepath.Dir(path) {
			return false
		}
	}
}
