package disk

import (
	"context"

	"dfs/internal/auth/vault"
)

// StandbyRoom is the part of a disk that belongs to standbys of the store.
type StandbyRoom struct {
	Bytes     uint64
	UsedBytes uint64 // the rest of Bytes is withheld from the pool
}

// SetStandbyRoom takes effect at the next Poll.
func (d *Disk) SetStandbyRoom(room StandbyRoom) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room.standby = room
}

// SizeBytes returns the size of the disk's file system, from memory.
func (d *Disk) SizeBytes() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.room.sizeBytes
}

// DataDir returns the directory that has the copies. It fails if the disk's path no longer leads there.
func (d *Disk) DataDir(ctx context.Context) (string, error) {
	if err := d.atPath(ctx, func(vault.Dir) error { return nil }); err != nil {
		return "", err
	}
	if d.Protection().State.IsEncrypted() {
		return vault.At(d.path).Inner(), nil
	}
	return d.path, nil
}

// KeepPassphrase lets a passphrase open an encrypted disk too. The zero Recipient ends that.
func (d *Disk) KeepPassphrase(ctx context.Context, to vault.Recipient) error {
	return d.atPath(ctx, func(v vault.Dir) error {
		if to.Public == "" {
			return v.RemoveWrap(vault.PassphraseWrap)
		}
		_, err := v.Advance(vault.PassphraseWrap, vault.Successor{Recipient: to})
		return err
	})
}
