package storage

import (
	"os"
	"path/filepath"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

// Location says where one of a node's disks is.
type Location struct {
	ID    slot.DiskID
	Path  string // the remembered one, unless the disk was found
	Found bool
}

// Locate looks for the disks of the node in data: at their remembered paths, and in dirs. Each of dirs must hold one of
// them. Locate only reads.
func Locate(data string, dirs []string) (disks []Location, _ error) {
	m, err := loadMemory(data)
	if err != nil {
		return nil, err
	}
	for _, r := range m.records() {
		if r.ID != 0 {
			disks = append(disks, Location{ID: r.ID, Path: r.Path})
		}
	}
	return LocateAmong(disks, dirs)
}

// LocateAmong is Locate for a list of disks that are not found yet.
func LocateAmong(known []Location, dirs []string) ([]Location, error) {
	disks, paths := slices.Clone(known), slices.Clone(dirs)
	for _, d := range known {
		paths = append(paths, d.Path)
	}
	for _, path := range paths {
		label, err := disk.PeekLabel(path)
		i := slices.IndexFunc(disks, func(d Location) bool { return d.ID == label.ID })
		switch {
		case err != nil || i < 0:
			if slices.Contains(dirs, path) {
				return nil, errNotOwnDisk(path, err)
			}
		case !disks[i].Found:
			disks[i] = Location{ID: label.ID, Path: path, Found: true}
		case !hostfile.Same(disks[i].Path, path):
			return nil, errors.New(errors.KindExist, "%s and %s both hold disk %v, so one is a clone: unmount the clone",
				escape.ShellWord(disks[i].Path), escape.ShellWord(path), label.ID)
		}
	}
	return disks, nil
}

func errNotOwnDisk(path string, labelErr error) error {
	cause := "its label is that of another disk"
	if os.IsNotExist(labelErr) {
		cause = "it has no label.json"
	} else if labelErr != nil {
		cause = labelErr.Error()
	}
	return errors.New(errors.KindForeign, "%s is none of this store's pool disks (%s): mount the right disk there; "+
		"or leave it out, and later run: dfs disk add %[1]s", escape.ShellWord(path), cause)
}

// Remember gives a stopped node its list of disks anew. cluster is any id that the pool's table lists. listed are the
// paths in the node's settings. The node will format none of them, because each may be the bare mount point of a lost disk.
func Remember(data, cluster string, disks []Location, listed []string) error {
	m, err := loadMemory(data)
	if err != nil {
		return err
	}
	var records []record
	for _, path := range listed {
		records = append(records, record{Path: filepath.Clean(path)})
	}
	for _, d := range disks {
		records = append(records, record{Path: d.Path, ID: d.ID, Cluster: cluster})
	}
	return m.remember(records...)
}

// Relocate makes a stopped node remember the result of Locate.
func Relocate(data string, disks []Location) error {
	m, err := loadMemory(data)
	if err != nil {
		return err
	}
	var records []record
	for _, r := range m.records() {
		if i := slices.IndexFunc(disks, func(d Location) bool { return d.ID == r.ID }); i >= 0 {
			r.Path = disks[i].Path
			records = append(records, r)
		}
	}
	return m.remember(records...)
}
