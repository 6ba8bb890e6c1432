package setup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/newest"
	"dfs/blockstore/standbydir"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/node/poolleader"
	"dfs/node/storage"
	"dfs/pool/disk"
)

// standby is a whole standby of which a store can be made.
type standby struct {
	*loneStore
	path string
	disk vault.Dir
	flaw error           // why it does not open in place, or nil
	cut  cutplan.Summary // only with a flaw
	// isOutdated says that a disk's minimum proves it to lack changes. Only chooseStandby sets it.
	isOutdated bool
}

// needsRecovery reports whether the copy may not run without a recovery, even if the standby is old.
func (s *standby) needsRecovery() bool { return s.flaw != nil || len(s.OtherVoters) > 0 }

// disks returns the node's disks at the paths that the standby knows.
func (s *standby) disks() (disks []storage.Location) {
	for _, d := range s.state.Pool().Disks {
		if d.Node == string(s.Node) {
			disks = append(disks, storage.Location{ID: d.ID, Path: d.Path})
		}
	}
	return disks
}

// standbySearch looks for standbys on pool disks. Each one that it finds has the paths and the keys of further disks.
type standbySearch struct {
	queued, pending []string // the paths of disks
	found           []*standby
	minimums        []newest.Minimum
	skipped         []error // each names a disk or a standby that cannot be read
	locked          []error // each names a disk that no key has opened
}

// chooseStandby returns the newest standby of the node that has the disks in dirs. current may be nil.
func (a *Adoption) chooseStandby(ctx context.Context, opt AdoptOptions, dirs []string, current *config.Config,
) (*standby, error) {
	if current != nil {
		dirs = slices.Concat(dirs, current.Disks())
	}
	var search standbySearch
	var unlabelled []error
	for _, dir := range dirs {
		if _, err := disk.PeekLabel(dir); err != nil {
			unlabelled = append(unlabelled, errors.New(errors.KindOf(err), "%s is no pool disk: %w", escape.ShellWord(dir), err))
		} else {
			search.queue(dir)
		}
	}
	if err := search.run(ctx, opt.AskForKey); err != nil {
		return nil, err
	}
	a.Skipped = slices.Concat(search.skipped, search.locked)
	causes := listOf(slices.Concat(a.Skipped, unlabelled))
	if len(search.found) == 0 && len(search.locked) > 0 {
		return nil, errors.New(errors.KindAccess, "what you typed opens no disk with a standby, and nothing was changed:%s\n"+
			"The passphrase opens only the standby's disk, so give each pool disk with --disk.", causes)
	} else if len(search.found) == 0 {
		return nil, errNoStandby(opt.Data, causes)
	}
	position, isOutdated := newest.Choose(versionsOf(search.found), search.minimums)
	chosen := search.found[position]
	chosen.isOutdated = isOutdated
	a.Flaw, a.Cut = chosen.flaw, chosen.cut
	return chosen, chosen.checkFits(current, opt.AcceptOldStore)
}

// checkFits refuses a standby with which the node could not run alone. current may be nil.
func (s *standby) checkFits(current *config.Config, acceptsOld bool) error {
	switch name := escape.ShellWord(s.path); {
	case len(s.OtherVoters) > 0 && !acceptsOld:
		return errors.New(errors.KindInvalid, `by the standby %s, the cluster has other members (%s). Nothing was changed.
  If one of them still has the store, see dfs join --help for --replace.
  Only if all of them were removed or are lost, repeat this command with --accept-old-store. The standby was last changed at %s.`,
			name, strings.Join(s.OtherVoters, ", "), timeText(s.Written))
	case current == nil:
	case current.ServerValue("id") != string(s.Node):
		return errors.New(errors.KindForeign, "the standby %s belongs to node %s, but %s is of node %s, and nothing was "+
			"changed: give this node's disks, or another --config", name, s.Node, current.File(), current.ServerValue("id"))
	case cmp.Or(current.ServerValue("raft-log"), s.LogKind) != s.LogKind:
		return errors.New(errors.KindInvalid, "the log of the standby %s is a %s, and nothing was changed: remove "+
			"raft-log from %s, and repeat this command", name, s.LogKind, current.File())
	}
	return nil
}

func errNoStandby(data, causes string) error {
	return errors.New(errors.KindNotExist, `%s holds no store, and nothing was changed: mount the store's disk, and give the directory that has node.json with --data.
If that disk is dead, mount all pool disks, and give each with --disk. No usable standby of the store was found so far.%s
Without a standby, see dfs restore --help, or without a backup, dfs salvage --help`, escape.ShellWord(data), causes)
}

// listOf begins a line for each error.
func listOf(causes []error) (text string) {
	for _, cause := range causes {
		text += "\n  " + cause.Error()
	}
	return text
}

func (s *standbySearch) queue(path string) {
	if !slices.ContainsFunc(s.queued, func(other string) bool { return hostfile.Same(other, path) }) {
		s.queued, s.pending = append(s.queued, path), append(s.pending, path)
	}
}

// run calls ask at most once, and only for disks whose keys no standby has.
func (s *standbySearch) run(ctx context.Context, ask func() (string, error)) (err error) {
	var typed string
	for len(s.pending) > 0 && ctx.Err() == nil {
		if i := slices.IndexFunc(s.pending, s.tryStoredKeys); i >= 0 {
			path := s.pending[i]
			s.pending = slices.Delete(s.pending, i, i+1)
			if err := s.searchDisk(path); err != nil {
				return err
			}
			continue
		}
		if typed == "" {
			if typed, err = ask(); err != nil {
				return err
			}
		}
		if s.locked = unlockAny(s.pending, typed); s.locked != nil {
			break
		}
	}
	return ctx.Err()
}

// tryStoredKeys returns false if the disk stays locked.
func (s *standbySearch) tryStoredKeys(path string) bool {
	state, _ := vault.At(path).State() // inspectDisk reports an error
	return state != vault.Locked || slices.ContainsFunc(s.found, func(f *standby) bool { return tryKeyOf(f.state, path) })
}

// tryKeyOf unlocks a disk with its key from a copy of the store. It returns false if the disk stays locked.
func tryKeyOf(store *blockstore.State, path string) bool {
	dir := vault.At(path)
	if state, _ := dir.State(); state != vault.Locked { // inspectDisk reports an error
		return true
	}
	id, _ := dir.ID() // State has read it
	return dir.Unlock(poolleader.StoredKey(store, id)) == nil
}

// unlockAny unlocks one of the disks, or else says for each why it stays locked.
func unlockAny(paths []string, typed string) (refusals []error) {
	for _, path := range paths {
		dir := vault.At(path)
		key, err := dir.KeyFor(typed)
		if err == nil {
			err = dir.Unlock(key)
		}
		if err == nil {
			return nil
		}
		refusals = append(refusals, errors.New(errors.KindOf(err), "%s stays locked: %w", escape.ShellWord(path), err))
	}
	return refusals
}

// searchDisk also queues the disks that the standbys on this one know.
func (s *standbySearch) searchDisk(path string) error {
	found, skipped := inspectDisk(path)
	if slices.ContainsFunc(skipped, func(err error) bool { return errors.Is(err, errors.KindBusy) }) {
		return errors.New(errors.KindBusy, "a node is running on %s, and nothing was changed: stop it first, as with: "+
			"systemctl stop dfs", escape.ShellWord(path))
	}
	s.found, s.skipped = append(s.found, found...), append(s.skipped, skipped...)
	if dir, err := vault.At(path).Data(); err == nil { // otherwise it is skipped
		minimum, err := newest.ReadMinimum(dir)
		if err != nil {
			s.skipped = append(s.skipped, err)
		}
		s.minimums = append(s.minimums, minimum)
	}
	for _, f := range found {
		disks, err := storage.LocateAmong(f.disks(), nil)
		if err != nil {
			return errors.New(errors.KindOf(err), "nothing was changed: %w", err)
		}
		for _, d := range disks {
			if d.Found {
				s.queue(d.Path)
			}
		}
	}
	return nil
}

// inspectDisk returns the standbys on an unlocked disk, and an error for all that it cannot read.
func inspectDisk(path string) (found []*standby, skipped []error) {
	skip := func(what string, err error) []error {
		return append(skipped, errors.New(errors.KindOf(err), "%s does not open: %w", escape.ShellWord(what), err))
	}
	dir, err := vault.At(path).Data()
	if err != nil {
		return nil, skip(path, err)
	}
	lock, err := lockfile.Share(dir)
	if err != nil {
		return nil, skip(path, err)
	}
	defer func() { _ = lock.Close() }() // it was never written
	listing, err := standbydir.List(dir)
	if err != nil {
		return nil, skip(path, err)
	}
	for _, whole := range listing.Whole {
		if s, err := inspectStandby(path, whole); err != nil {
			skipped = skip(whole, err)
		} else {
			found = append(found, s)
		}
	}
	return found, skipped
}

func inspectStandby(diskPath, path string) (*standby, error) {
	state, stored, flaw := node.Inspect(path)
	if err := ReturnToOwner(path); err != nil && !isReadOnly(path) {
		return nil, err
	}
	found := node.Survey{State: state, Stored: stored}
	if errors.Is(flaw, errors.KindBusy) {
		return nil, flaw
	} else if flaw != nil {
		var err error
		if found, err = node.SurveyStandby(path); err != nil {
			return nil, err
		}
	}
	store, err := newLoneStore(found.State, found.Stored, diskPath)
	return &standby{loneStore: store, path: path, disk: vault.At(diskPath), flaw: flaw, cut: found.Cut}, err
}
