package storage_test

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool/disk"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/smalldisk"
)

// keyLeader adds the leader's side of encryption to a pooltest.Cluster.
type keyLeader struct {
	*pooltest.Cluster

	mu          sync.Mutex
	recovery    string
	made        int64
	recovered   string // the cluster's id after a recovery
	obstacle    string
	term        uint64
	keys        map[fscrypt.KeyID]fscrypt.Key
	beforeStore func(fscrypt.Key) error // may be nil
}

func (l *keyLeader) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *keyLeader) Report(ctx context.Context, req *poolpb.ReportRequest) (*poolpb.ReportResponse, uint64, error) {
	reply, _, err := l.Cluster.Report(ctx, req)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		reply.Recovery, reply.RecoveryMade = l.recovery, l.made
	}
	if err == nil && l.recovered != "" {
		reply.Clusters = append(reply.Clusters, l.recovered)
	}
	return reply, l.term, err
}

func (l *keyLeader) Prepare(context.Context, *poolpb.PrepareKeyRequest, ...grpc.CallOption,
) (*poolpb.PrepareKeyResponse, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &poolpb.PrepareKeyResponse{Recovery: l.recovery, Obstacle: l.obstacle}, nil
}

func (l *keyLeader) Store(_ context.Context, in *poolpb.StoreKeyRequest, _ ...grpc.CallOption,
) (*poolpb.StoreKeyResponse, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := fscrypt.Key(in.Key)
	if l.beforeStore != nil {
		if err := l.beforeStore(key); err != nil {
			return nil, err
		}
	}
	l.keys[key.ID()] = key
	return &poolpb.StoreKeyResponse{}, nil
}

func (l *keyLeader) Fetch(ctx context.Context, in *poolpb.FetchKeyRequest, _ ...grpc.CallOption,
) (*poolpb.FetchKeyResponse, error) {
	for l.Silent.Load() {
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil, errors.New(errors.KindUnavailable, "no leader")
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	key, found := l.keys[fscrypt.KeyID(in.KeyId)]
	if !found {
		return nil, errors.Of(errors.KindNotExist)
	}
	return &poolpb.FetchKeyResponse{Key: key[:]}, nil
}

// encryptedRig is a rig whose cluster is encrypted.
type encryptedRig struct {
	rig
	leader      *keyLeader
	recoveryKey string
}

func runEncrypted(t *testing.T, test func(*encryptedRig)) {
	run(t, func(r rig) { test(newEncryptedRig(r)) })
}

func newEncryptedRig(r rig) *encryptedRig {
	e := &encryptedRig{rig: r, leader: &keyLeader{Cluster: r.Cluster, keys: map[fscrypt.KeyID]fscrypt.Key{}}}
	e.replaceRecoveryKey()
	return e
}

func (r *encryptedRig) replaceRecoveryKey() (recipient string) {
	key, recipient, err := vault.NewRecoveryKey()
	r.ok(err)
	r.recoveryKey = key
	r.leader.change(func() { r.leader.recovery = recipient })
	return recipient
}

func (r *encryptedRig) options(name string, disks ...string) storage.Options {
	return storage.Options{Node: name, Data: r.TempDir(), Disks: disks, Machine: disk.OS{Fstab: os.DevNull},
		Cluster: r.leader, Keys: r.leader}
}

func (r *encryptedRig) startWith(options storage.Options) *node {
	n := &node{options: options}
	r.start(n)
	r.Cleanup(func() { n.Close() })
	return n
}

// hasKeyOf reports whether the catalog can unlock a vault.
func (r *encryptedRig) hasKeyOf(dir string) (found bool) {
	id, err := vault.At(dir).ID()
	r.ok(err)
	r.leader.change(func() { _, found = r.leader.keys[id] })
	return found
}

// unlockByHand is dfs unlock DIR with the recovery key.
func (r *encryptedRig) unlockByHand(dir string) {
	r.Helper()
	key, err := vault.At(dir).KeyFor(r.recoveryKey)
	r.ok(err)
	r.ok(vault.At(dir).Unlock(key))
}

func (r *encryptedRig) hasState(dir string, want vault.State) {
	r.Helper()
	if got, err := vault.At(dir).State(); got != want {
		r.Fatalf("%s is %s, %v; want %s", dir, got, err, want)
	}
}

// ext4 is a mounted image.
type ext4 struct {
	t          *testing.T
	dir, image string
}

func newExt4(t *testing.T) ext4 {
	dir, image := smalldisk.Encryptable(t, "32M")
	return ext4{t, dir, image}
}

func (e ext4) unmount() {
	e.t.Helper()
	if err := unix.Unmount(e.dir, 0); err != nil {
		e.t.Fatal(err)
	}
}

// awaitDetached is a script that waits until no loop device has the image $0. The tests' own clock is virtual.
const awaitDetached = `while [ -n "$(losetup -j "$0")" ]; do sleep 0.1; done`

// mountAt first waits for the end of the image's last mount, which another process may still hold. Until
// then, a new mount would share the old one's keys.
func (e ext4) mountAt(dir string) ext4 {
	smalldisk.Run(e.t, "timeout", "120", "sh", "-c", awaitDetached, e.image)
	smalldisk.Run(e.t, "mount", "-o", "loop", e.image, dir)
	e.t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return ext4{e.t, dir, e.image}
}

// remount makes the kernel forget the keys.
func (e ext4) remount() {
	e.unmount()
	e.mountAt(e.dir)
}

// clone copies the whole device, which locks the original too.
func (e ext4) clone() ext4 {
	clone := ext4{t: e.t, image: filepath.Join(e.t.TempDir(), "clone")}
	e.unmount()
	smalldisk.Run(e.t, "cp", "--sparse=always", e.image, clone.image)
	e.mountAt(e.dir)
	return clone.mountAt(e.t.TempDir())
}
