// Package standbydir names the standbys on a pool disk. They lie beside the disk's copies, so inside its vault.
//
//	standby-N/       a whole standby: a data directory with a prefix of the node's log, and the node's own identity
//	standby-N/standby  an empty file, which keeps a node from starting there
//	standby-N.tmp/   a standby that is being built or removed; nothing may rely on it
package standbydir

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

const (
	// Mark is the name of the file that tells a standby from a store.
	Mark = "standby"
	// DraftSuffix ends the name of a directory that is no whole standby.
	DraftSuffix = ".tmp"

	prefix = "standby-"
)

var nameForm = regexp.MustCompile(`^` + prefix + `([1-9][0-9]{0,8})(` + regexp.QuoteMeta(DraftSuffix) + `)?$`)

// FreeFactor times its room must be free on a disk that dfs chooses for a standby.
const FreeFactor = 2

// RoomBytes returns what a disk withholds from the pool for a standby. A part of that is for the standby's log.
func RoomBytes(storeBytes, diskBytes uint64) uint64 {
	const logDivisor, logBytesMin, logBytesMax = 16, 256 << 20, 2 << 30
	return storeBytes + storeBytes/2 + min(max(diskBytes/logDivisor, logBytesMin), logBytesMax)
}

// Listing has the paths of the standbys on one disk.
type Listing struct {
	Whole, Drafts []string
	// NextDraft is a path for a new draft. Its number is above all others.
	NextDraft string
}

// List looks into the directory that has a disk's copies.
func List(dir string) (Listing, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Listing{}, err
	}
	var found Listing
	highest := 0
	for _, entry := range entries {
		match := nameForm.FindStringSubmatch(entry.Name())
		if match == nil || !entry.IsDir() {
			continue
		}
		number, _ := strconv.Atoi(match[1]) // it has at most nine digits
		highest = max(highest, number)
		if path := filepath.Join(dir, entry.Name()); match[2] == "" {
			found.Whole = append(found.Whole, path)
		} else {
			found.Drafts = append(found.Drafts, path)
		}
	}
	found.NextDraft = filepath.Join(dir, prefix+strconv.Itoa(highest+1)+DraftSuffix)
	return found, nil
}
