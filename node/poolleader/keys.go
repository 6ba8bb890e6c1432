package poolleader

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/wire/poolpb"
	"dfs/node/catalog"
	"dfs/node/upgrade"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// spareKeysMax is how many keys the catalog holds beyond one for each disk of the pool. A forgotten disk's key stays,
// because such a disk may be added again, with the last copy of some data. An interrupted add leaves a key too.
const spareKeysMax = 256

// Encryption is what the pool needs to know of the cluster's encryption.
type Encryption interface {
	// Recovery returns the recovery key's recipient, which is zero in a cluster without encryption. It does not block.
	Recovery() vault.Recipient
	// CheckMembers fails while a member's store, and so its catalog, is plain.
	CheckMembers(ctx context.Context) error
}

// diskKey is an entry of the catalog.
type diskKey struct {
	Disk slot.DiskID `json:"disk,string"`
	Key  []byte      `json:"key"`
}

var keyKind = catalog.Kind[diskKey]{Prefix: "pool/keys/", Magic: "dfs-disk-key", Format: 1, Validate: diskKey.validate,
	Remedy: "dfs unlock DIR on the disk's machine replaces it"}

func (k diskKey) validate() error {
	if k.Disk == 0 || len(k.Key) != len(fscrypt.Key{}) {
		return errors.New(errors.KindInvalid, "the key of the pool disk is malformed")
	}
	return nil
}

// entryID hashes a key's identifier. That identifier fetches the key, and errors name entries.
func entryID(id fscrypt.KeyID) string {
	sum := sha256.Sum256(id[:])
	return hex.EncodeToString(sum[:len(id)])
}

// StoredKey returns a disk's key from the state of a stopped node. An absent or damaged key is zero, and opens nothing.
func StoredKey(state *blockstore.State, id fscrypt.KeyID) (key fscrypt.Key) {
	entry, _ := state.CatalogGet(keyKind.Prefix + entryID(id))
	value, _ := keyKind.Decode(entry.Value)
	copy(key[:], value.Key)
	return key
}

type keyService struct {
	poolpb.UnimplementedDiskKeysServer
	*Leader
}

// Prepare implements poolpb.DiskKeysServer.
func (s keyService) Prepare(ctx context.Context, _ *poolpb.PrepareKeyRequest) (*poolpb.PrepareKeyResponse, error) {
	t, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	out := &poolpb.PrepareKeyResponse{Recovery: t.Encryption.Recovery().Public}
	if out.Recovery == "" {
		return out, nil
	}
	if err := t.Encryption.CheckMembers(ctx); err != nil {
		out.Obstacle = err.Error()
	}
	return out, ctx.Err()
}

// Store implements poolpb.DiskKeysServer.
func (s keyService) Store(ctx context.Context, in *poolpb.StoreKeyRequest) (*poolpb.StoreKeyResponse, error) {
	t, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	value := diskKey{Disk: slot.DiskID(in.Disk), Key: in.Key}
	if err := value.validate(); err != nil {
		return nil, err
	}
	if t.Encryption.Recovery().Public == "" {
		return nil, errors.New(errors.KindInvalid, "this cluster is not encrypted, so it stores no key")
	}
	if err := t.Encryption.CheckMembers(ctx); err != nil {
		return nil, err
	}
	if err := t.changing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer t.changing.Release(1)
	return &poolpb.StoreKeyResponse{}, t.storeKey(ctx, value)
}

// storeKey needs t.changing.
func (t *term) storeKey(ctx context.Context, value diskKey) (err error) {
	id := entryID(fscrypt.Key(value.Key).ID())
	var evictions []blockstore.CatalogOp
	switch old := keyKind.Get(t.Replica, id); {
	case errors.Is(old.Err, errors.KindTooNew):
		return old.Err
	case old.Version == 0:
		if evictions, err = t.makeRoomForKey(); err != nil {
			return err
		}
	}
	if err := keyKind.Put(ctx, t.Replica, id, value, blockstore.AnyVersion, evictions...); err != nil {
		return err
	}
	t.Log.Info("stored the key of a pool disk", "disk", value.Disk, "node", callerOf(ctx))
	return nil
}

// makeRoomForKey removes the oldest key whose disk is not in the pool, if the catalog has its limit of keys. The
// recovery key still opens that disk.
func (t *term) makeRoomForKey() ([]blockstore.CatalogOp, error) {
	entries, listed := keyKind.List(t.Replica), map[slot.DiskID]bool{}
	t.view(func(tab *table.Table, _ uint64) {
		for _, d := range tab.Disks {
			listed[d.ID] = true
		}
	})
	if len(entries) < len(listed)+spareKeysMax {
		return nil, nil
	}
	spare := slices.DeleteFunc(entries, func(e catalog.Entry[diskKey]) bool { return e.Err != nil || listed[e.Value.Disk] })
	if len(spare) == 0 {
		return nil, errors.New(errors.KindNoSpace, "the catalog has its limit of %d more keys than disks", spareKeysMax)
	}
	oldest := slices.MinFunc(spare, func(a, b catalog.Entry[diskKey]) int { return cmp.Compare(a.Version, b.Version) })
	return []blockstore.CatalogOp{keyKind.DeleteOp(oldest.ID)}, nil
}

// Fetch implements poolpb.DiskKeysServer.
func (s keyService) Fetch(ctx context.Context, in *poolpb.FetchKeyRequest) (*poolpb.FetchKeyResponse, error) {
	t, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	if len(in.KeyId) != len(fscrypt.KeyID{}) {
		return nil, errors.New(errors.KindInvalid, "the identifier of the key is malformed")
	}
	id := fscrypt.KeyID(in.KeyId)
	entry := keyKind.Get(t.Replica, entryID(id))
	switch {
	case errors.Is(entry.Err, errors.KindTooNew):
		return nil, entry.Err
	case entry.Value.Key == nil || fscrypt.Key(entry.Value.Key).ID() != id:
		return nil, errors.New(errors.KindNotExist, "the catalog has no intact key for that disk")
	case in.CheckOnly:
		return &poolpb.FetchKeyResponse{}, nil
	}
	t.Log.Info("gave a node the key of a pool disk", "disk", entry.Value.Disk, "node", callerOf(ctx))
	return &poolpb.FetchKeyResponse{Key: entry.Value.Key}, nil
}

func callerOf(ctx context.Context) string {
	id, _ := access.Caller(ctx)
	return id.Node
}

// CheckStorageNodes names a storage node that is silent, or too old for encrypted disks. It needs the leader.
func (l *Leader) CheckStorageNodes(ctx context.Context) error {
	t, err := l.settled(ctx, silentAfter)
	if err != nil {
		return err
	}
	return upgrade.CheckSupport(t.storageNodes(), blockstore.FeatureEncryption)
}

// LatestWrapDate returns the highest date that a disk has reported for its recovery key. It needs the leader.
func (l *Leader) LatestWrapDate(ctx context.Context) (latest int64, _ error) {
	t, err := l.current(ctx)
	if err != nil {
		return 0, err
	}
	t.view(func(*table.Table, uint64) {
		for _, d := range t.reports.disks {
			latest = max(latest, d.GetRecoveryDate())
		}
	})
	return latest, nil
}

// completeEncryption makes a report say how its disks are protected if the cluster is encrypted, and only then.
func completeEncryption(in *poolpb.ReportRequest, isEncrypted bool) {
	for _, d := range in.Disks {
		switch kind := report.Encryption(d.Encryption); {
		case !isEncrypted:
			d.Encryption, d.Recovery = "", ""
		case kind == report.Encrypted || kind == report.Admitted:
		case kind != "":
			d.Encryption, d.Recovery = string(report.Plain), ""
		}
	}
}

// isNewAndPlain reports whether an encrypted cluster must refuse a disk that its table lacks. A plain disk that was
// accepted before stays usable: the table lacks it after dfs disk forget or dfs node recover, and after each election
// until the pool is enabled.
func isNewAndPlain(d *poolpb.DiskReport) bool {
	return report.Encryption(d.Encryption) == report.Plain && !d.Remembered && d.UsedBytes == 0
}
