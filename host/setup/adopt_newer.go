package setup

import (
	"cmp"
	"os"
	"path/filepath"

	"dfs/admin"
	"dfs/blockstore/newest"
	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/node/storage"
)

// outdatedMark is an empty file beside a store's files. It tells dfs status why the node has ended; see MarkOutdated.
const outdatedMark = "outdated"

// findNewerStandby returns the standby that should replace a lone member's store, or nil. It skips a disk or a standby
// that it cannot read, because the node makes the same test before it changes a disk.
func findNewerStandby(store node.Survey, disks []storage.Location) *standby {
	if len(store.Stored.OtherVoters) > 0 { // their logs may be longer
		return nil
	}
	var found []*standby
	for _, d := range disks {
		if d.Found && tryKeyOf(store.State, d.Path) {
			standbys, _ := inspectDisk(d.Path)
			found = append(found, standbys...)
		}
	}
	position, _ := newest.Choose(append([]newest.Version{store.Version()}, versionsOf(found)...), nil)
	if position == 0 {
		return nil
	}
	return found[position-1]
}

func versionsOf(standbys []*standby) (versions []newest.Version) {
	for _, s := range standbys {
		versions = append(versions, newest.Of(s.state, s.LastIndex))
	}
	return versions
}

// AdviseStandby returns the command that replaces a stopped node's store by a newer standby, or "" if none is known.
// store is the directory that has the files. Its log may be damaged. configDir may be "".
func AdviseStandby(store, configDir string) (command string) {
	found, surveyErr := node.SurveyStandby(store)
	disks, err := storage.Locate(store, nil)
	if cmp.Or(surveyErr, err) != nil || findNewerStandby(found, disks) == nil {
		return ""
	}
	return adoptCommand(store, configDir, disks)
}

// MissingStandbyDisk returns the path of a lone member's pool disk that is away, and so may have a newer standby, or "".
func MissingStandbyDisk(store string) string {
	found, surveyErr := node.SurveyStandby(store)
	disks, err := storage.Locate(store, nil)
	if cmp.Or(surveyErr, err) != nil || len(found.Stored.OtherVoters) > 0 {
		return ""
	}
	for _, d := range disks {
		if !d.Found {
			return d.Path
		}
	}
	return ""
}

func adoptCommand(store, configDir string, disks []storage.Location) string {
	data := store
	if outer := filepath.Dir(store); isVault(outer) && vault.At(outer).Inner() == store {
		data = outer
	}
	command := newest.AdoptCommand(data, foundPaths(disks))
	if configDir != "" && configDir != config.SystemDir {
		command += " --config " + escape.ShellWord(configDir)
	}
	return command
}

func foundPaths(disks []storage.Location) (paths []string) {
	for _, d := range disks {
		if d.Found {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// MarkOutdated records whether a node ends because its log is damaged, and a standby is newer. dfs status cannot compare
// the two itself, because its locks would keep the node from starting.
func MarkOutdated(store string, isOutdated bool) error {
	if !isOutdated {
		return os.RemoveAll(filepath.Join(store, outdatedMark))
	}
	return os.WriteFile(filepath.Join(store, outdatedMark), nil, 0o600)
}

// explainOutdated gives the status of a lone member that is down the advice with which that has ended.
func explainOutdated(s *admin.Status, c *config.Config) {
	store, err := vault.At(c.ServerValue("data")).Data()
	if s.Verdict != admin.Down || err != nil || !exists(filepath.Join(store, outdatedMark)) {
		return
	}
	disks, _ := storage.Locate(store, nil) // the command reports that
	s.Cause = "the store's log is damaged, and a standby has the newer files"
	s.Next = "run: " + adoptCommand(store, c.Dir, disks)
}
