package disk

import (
	"cmp"
	"context"
	stderrors "errors"
	"maps"
	"math/rand/v2"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/parse"
	"dfs/pool/slot"
)

const (
	labelName, labelMagic = "label.json", "dfs-disk"
	scrubName, scrubMagic = "scrub.json", "dfs-disk-scrub"
	temporaryName         = "dfs.tmp"
	jsonBytesMax          = 64 << 10

	// newDiskBytesMin is the least room that a new disk must offer.
	newDiskBytesMin = 4 << 20
)

// Label identifies a disk wherever it is mounted. It never changes.
type Label struct {
	ID      slot.DiskID `json:"id,string"`
	Cluster string      `json:"cluster"`
	Created time.Time   `json:"created"`
}

// Label returns the disk's label. Its ID is 0 for a directory that has none.
func (d *Disk) Label() Label {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.label
}

func (d *Disk) readLabel(names map[string]uint64) error {
	if _, labelled := names[labelName]; !labelled {
		return nil
	}
	return d.readJSON(labelName, labelMagic, &d.label)
}

// CheckUsable reports why the directory cannot be added to a node. One without a label must be empty and have room.
func (d *Disk) CheckUsable(ctx context.Context) error {
	return d.run(ctx, func() error { return explain(d.path, d.checkUsable()) })
}

func (d *Disk) checkUsable() error {
	status := d.Status()
	switch {
	case status.Failure != nil || d.Label().ID != 0:
		return status.Failure
	case len(d.Copies()) > 0:
		return errors.New(errors.KindCorrupt, "it has pool data but no %s; look for that file in lost+found, and put it back; "+
			"or move the data aside, and keep it until the pool has healed: %s", labelName, advice.MoveContentsAside(d.path))
	case status.FreeBytes < newDiskBytesMin && d.SharesStore:
		return errors.New(errors.KindNoSpace, "it is full, apart from the tenth of its file system that is left to "+
			"the node's store; free some space, or choose another disk")
	case status.FreeBytes < newDiskBytesMin:
		return errors.New(errors.KindNoSpace, "it is full; free at least %s, or choose another disk",
			parse.SizeText(newDiskBytesMin))
	}
	names, err := d.dir.List()
	delete(names, "lost+found")
	delete(names, temporaryName)
	delete(names, probeName)
	maps.DeleteFunc(names, d.isVaultLeftover)
	maps.DeleteFunc(names, func(name string, _ uint64) bool { return advice.IsAside(name) })
	if len(names) > 0 || d.Protection().State.IsEncrypted() {
		return errors.New(errors.KindNotEmpty, "it is not empty; use a new directory, such as %s",
			escape.ShellWord(subdir.Pool.In(d.path)))
	}
	if err != nil {
		return err
	}
	f, err := d.createTemporary()
	if err != nil {
		return err
	}
	return cmp.Or(f.Punch(0, slot.BlockSize), f.Close(), d.dir.Remove(temporaryName))
}

// Format labels a directory that has passed CheckUsable.
func (d *Disk) Format(ctx context.Context, cluster string) error {
	label := newLabel(cluster)
	return d.run(ctx, func() error {
		if err := d.writeJSON(labelName, labelMagic, label); err != nil {
			return explain(d.path, err)
		}
		d.setLabel(label)
		return nil
	})
}

func newLabel(cluster string) Label {
	return Label{ID: slot.DiskID(max(1, rand.Uint64())), Cluster: cluster, Created: time.Now().UTC()}
}

func (d *Disk) setLabel(label Label) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.label, d.status.Scrub = label, ScrubPosition{Started: label.Created}
}

func (d *Disk) createTemporary() (File, error) {
	_ = d.dir.Remove(temporaryName) // it exists only after a crash
	return d.dir.Open(temporaryName, true)
}

func (d *Disk) writeJSON(name, magic string, body any) error {
	b, err := jsonfile.Encode(magic, formatVersion, body)
	if err != nil {
		return err
	}
	f, err := d.createTemporary()
	if err != nil {
		return err
	}
	if err := cmp.Or(f.WriteAt(b, 0), f.Sync(), f.Close()); err != nil {
		return err
	}
	return cmp.Or(d.dir.Rename(temporaryName, name), d.dir.SyncDir())
}

func (d *Disk) readFile(name string) ([]byte, error) {
	f, err := d.dir.Open(name, false)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	b := make([]byte, min(size, jsonBytesMax))
	return b, cmp.Or(err, f.ReadAt(b, 0), f.Close())
}

func (d *Disk) readJSON(name, magic string, body any) error {
	b, err := d.readFile(name)
	if err != nil {
		return err
	}
	if err := jsonfile.Decode(b, magic, formatVersion, body); err != nil {
		return errors.New(errors.KindOf(err), "the file %s: %w", name, err)
	}
	return nil
}

// explain words an error of opening or formatting for the operator.
func explain(path string, err error) error {
	if err == nil || stderrors.Is(err, vault.ErrLocked) || stderrors.Is(err, vault.ErrInnerMissing) {
		return err
	}
	kind, word, cause := errors.KindOf(err), escape.ShellWord(path), err.Error()
	switch kind {
	case errors.KindNotExist:
		cause = "it does not exist; mount the disk, or create the directory"
	case errors.KindIO:
		if stderrors.Is(err, errFailed) {
			return err
		}
		cause = "it has failed (" + cause + "); see dmesg, and mount it anew or replace it"
	case errors.KindNotDir:
		cause = "it is not a directory; make a file system on the device, mount it, and name the mount point"
	case errors.KindBusy:
		cause = "a running node uses it already; see: dfs disk ls"
	case errors.KindAccess, errors.KindPermission:
		cause = cmp.Or(advice.ForClosedParent(path),
			"the node's user may not write to it; give the directory to that user with chown -R")
	case errors.KindReadOnly:
		cause = "it is read-only for the node; see dmesg, and: findmnt -T " + word
	case errors.KindNotSupported:
		cause = "its file system cannot punch holes; use ext4, XFS, btrfs or ZFS"
	}
	return errors.New(kind, "%s cannot be used as a pool disk: %s", word, cause)
}
