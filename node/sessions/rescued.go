package sessions

import (
	"context"
	"strconv"

	"dfs/fs/layout"
	"dfs/internal/vocab/away"
	"dfs/internal/wire/sessionpb"
)

const (
	// rescuedMax bounds the directories of one reply. Each becomes a warning.
	rescuedMax = 16
	// unusedNamesMax is the run of unused names that ends the search for rescue folders. One unused name does not end
	// it: what made a mount choose dfs-rescued-2 may have been removed since.
	unusedNamesMax = 4
)

// Rescued implements sessionpb.SessionsServer. It reads the replica as findPaths does, because a lock on the root
// directory would be revoked from a mount at each status, and could end an absence.
//
// Without a rescue folder it reads the root's inode, and a few of the root's blocks if its entries are not inline.
func (s *service) Rescued(ctx context.Context, _ *sessionpb.RescuedRequest) (*sessionpb.RescuedResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, pathTimeout)
	defer cancel()
	f := &pathFinder{ctx: ctx, read: s.read}
	reply := &sessionpb.RescuedResponse{}
	root := f.openDir(layout.RootIno)
	for n, unused := 1, 0; root != nil && unused < unusedNamesMax; n++ {
		name := away.RescueFolderName(n)
		entry, err := root.Lookup(name)
		if err != nil {
			unused++
			continue
		}
		unused = 0
		if folder := f.openDir(entry.Ino); folder != nil && isRescueFolder(folder.In) {
			reply.Directories = f.appendRescued(reply.Directories, name, folder)
		}
	}
	if len(reply.Directories) == 0 && f.readErr != nil {
		return nil, f.readErr
	}
	return reply, nil
}

// isRescueFolder reports whether a mount would rescue files into this directory: only root may write to it.
func isRescueFolder(dir *layout.Inode) bool {
	return dir.UID == 0 && dir.Mode&away.RescueFolderDenies == 0
}

// appendRescued adds the users' directories of one rescue folder that are not empty. It lists none of them, and skips
// every name that is not a uid, so no reply has a name that a user has chosen.
func (f *pathFinder) appendRescued(list []*sessionpb.RescuedDirectory, name string, folder *layout.Dir,
) []*sessionpb.RescuedDirectory {
	_ = folder.Iterate(0, func(e layout.Entry) bool { // a folder in mid-change is read again by the next status
		uid, err := strconv.ParseUint(e.Name, 10, 32)
		if isUID := err == nil && strconv.FormatUint(uid, 10) == e.Name; !isUID {
			return true
		}
		if dir := f.openDir(e.Ino); dir != nil && !dir.Empty() && len(list) < rescuedMax {
			list = append(list, &sessionpb.RescuedDirectory{Folder: name, Uid: uint32(uid)})
		}
		return len(list) < rescuedMax
	})
	return list
}
