package setup

import (
	"testing"

	"dfs/admin"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/smalldisk"
)

func TestALockedDiskIsRecognisedAsAFormerOne(t *testing.T) {
	dir, _ := smalldisk.Encryptable(t, "32M")
	_, recipient, err := vault.NewRecoveryKey()
	if err != nil {
		t.Fatal(err)
	}
	d, err := disk.Open(t.Context(), disk.OS{}, dir, "")
	if err != nil {
		t.Fatal(err)
	}
	err = d.Encrypt(t.Context(), disk.NewVault{Cluster: "c", Recovery: recipient,
		StoreKey: func(slot.DiskID, fscrypt.Key) error { return nil }})
	if d.Close(); err != nil {
		t.Fatal(err)
	}
	if err := fscrypt.RemoveKey(dir, d.Protection().KeyID); err != nil {
		t.Fatal(err)
	}
	if err := checkHoldsOneOf(t.Context(), dir, []admin.PoolDisk{{ID: d.Label().ID.String()}}); err != nil {
		t.Errorf("the node's own disk: %v", err)
	}
	if err := checkHoldsOneOf(t.Context(), dir, []admin.PoolDisk{{ID: "another"}}); !errors.Is(err, errors.KindNoDevice) {
		t.Errorf("another node's disk: %v", err)
	}
}
