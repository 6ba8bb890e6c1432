package storage_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/smalldisk"
)

const (
	healthOK     = poolpb.Health_HEALTH_OK
	healthLocked = poolpb.Health_HEALTH_LOCKED
)

// filled starts a node with an encrypted disk, and puts a segment on that.
func (r *encryptedRig) filled(dir string) (*node, slot.SegmentID) {
	a := r.startWith(r.options("a", dir))
	a.id = slot.DiskID(a.Reports()[0].Id)
	return a, r.fill(a, r.node("b"))
}

func (r *encryptedRig) admit(n *node, path string) string {
	r.Helper()
	reply, err := n.AddOrAdmit(r.Context(), &poolpb.AddDiskRequest{Path: path})
	r.ok(err)
	return reply.Encryption
}

func TestEncryptedDiskUnlocksAsSoonAsThereIsALeader(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(e.dir)
		if got := r.reports(a, healthOK, ""); got.Encryption != "encrypted" || got.Recovery != r.leader.recovery ||
			got.Path != e.dir {
			r.Errorf("the report is %v", got)
		}
		a.Close()
		e.remount()
		image, err := os.ReadFile(e.image)
		r.ok(err)
		if bytes.Contains(image, block(ref(segment, 0))[:64]) || bytes.Contains(image, []byte(".copy")) {
			r.Error("the image shows data or names")
		}
		outer, err := os.ReadFile(e.dir + "/label.json")
		r.ok(err)
		r.fails(jsonfile.Decode(outer, "dfs-disk", 1, new(any)), errors.KindTooNew, "") // as a released binary reads it
		r.ok(storage.Check("", []string{e.dir}))

		var log bytes.Buffer
		a.options.Log = slog.New(slog.NewTextHandler(&log, nil))
		r.Silent.Store(true)
		r.start(a)
		time.Sleep(time.Minute)
		got := a.Reports()[0]
		if got.Health != healthLocked || got.Encryption != "encrypted" || got.Recovery != r.leader.recovery {
			r.Fatalf("without a leader, the report is %v", got)
		}
		r.Silent.Store(false)
		time.Sleep(50 * time.Millisecond)
		synctest.Wait()
		r.ok(r.read(a, ref(segment, 0)))
		r.lacks(a, segment)
		a.Close()
		id, err := vault.At(e.dir).ID()
		r.ok(err)
		if text := log.String() + got.String(); strings.Contains(text, id.String()) {
			r.Errorf("the key's identifier is shown: %s", text)
		}
	})
}

func TestDiskThatIsMountedAnewUnlocks(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(e.dir)
		r.ok(unix.Unmount(e.dir, unix.MNT_DETACH))
		r.reports(a, poolpb.Health_HEALTH_MISSING, "is not mounted")
		r.fails(r.add(a, e.dir), errors.KindNotExist, "is not mounted")
		synctest.Wait() // the add has restarted the drive, whose first try must not find the disk
		e.mountAt(e.dir)
		r.hasState(e.dir, vault.Locked)
		r.reports(a, healthOK, "")
		r.lacks(a, segment)
	})
}

func TestLostKeyIsStoredAgain(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(e.dir)
		loseKeys := func() {
			clear(r.leader.keys)
			r.leader.term++
		}
		r.leader.change(loseKeys)
		if settle(); !r.hasKeyOf(e.dir) {
			r.Fatal("a running node has not stored the key again")
		}
		a.Close()
		e.remount()
		r.leader.change(loseKeys)
		r.start(a)
		r.reports(a, healthLocked, "on node a run: dfs unlock "+e.dir)
		r.fails(r.add(a, e.dir), errors.KindAccess, "dfs unlock "+e.dir)
		r.reports(a, healthLocked, "dfs unlock")
		r.ok(os.Mkdir(e.dir+"/second", 0o700))
		r.fails(r.add(a, e.dir+"/second"), errors.KindExist, "same file system")
		checking, err := lockfile.LockDir(e.dir) // as storage.Check does in a command
		r.ok(err)
		r.reports(a, healthLocked, "dfs unlock")
		r.ok(checking.Close())
		r.unlockByHand(e.dir)
		if r.lacks(a, segment); !r.hasKeyOf(e.dir) {
			r.Fatal("the key of a disk that was unlocked by hand is not stored")
		}
	})
}

// Each attempt is cut one step later, and is followed by a loss of the kernel's keys.
func TestAddIsCutAtEachStep(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		var stepsLeft atomic.Int64
		step := func() error {
			if stepsLeft.Add(-1) == -1 { // only one step fails, so an ignored error would show
				return errors.New(errors.KindUnavailable, "the cut")
			}
			return nil
		}
		options := r.options("a")
		options.VaultFiles.BeforeChange = step
		a := r.startWith(options)
		var steps int64
		for ; ; steps++ {
			dir, err := os.MkdirTemp(e.dir, "")
			r.ok(err)
			r.leader.beforeStore = func(key fscrypt.Key) error {
				if wrap, _ := os.ReadFile(dir + "/wraps/recovery"); !bytes.Contains(wrap, []byte(key.ID().String())) {
					r.Error("a key is stored before it is wrapped")
				}
				if err := step(); err != nil {
					return err
				}
				r.leader.keys[key.ID()] = key
				return step() // the reply is lost
			}
			stepsLeft.Store(steps)
			if err = r.add(a, dir); err == nil {
				break
			}
			r.fails(err, errors.KindUnavailable, "the cut")
			a.Close()
			e.remount()
			stepsLeft.Store(100)
			r.start(a)
			r.ok(r.add(a, dir))
			a.Close()
			e.remount()
			if r.unlockByHand(dir); !r.hasKeyOf(dir) {
				r.Fatalf("after a cut at step %d, the catalog lacks the key", steps)
			}
			r.ok(storage.ForgetPaths(a.options.Data))
			r.start(a)
		}
		if steps < 6 { // the wrap, the key's file, the request, the reply, the rename and the sentinel
			r.Errorf("only %d steps were cut", steps)
		}
	})
}

func TestWrapAndSentinelAreKept(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(e.dir)
		sentinel, err := os.ReadFile(e.dir + "/label.json")
		r.ok(err)
		a.Close()
		for _, file := range []string{"label.json", "wraps/recovery", "encrypted/key"} {
			r.ok(os.WriteFile(filepath.Join(e.dir, file), []byte("rot"), 0o600))
		}
		e.remount()
		r.start(a)
		r.lacks(a, segment)
		r.unlockByHand(e.dir)
		if now, _ := os.ReadFile(e.dir + "/label.json"); !bytes.Equal(now, sentinel) {
			r.Errorf("the sentinel is %s", now)
		}

		r.ok(os.WriteFile(e.dir+"/encrypted/key", []byte("rot"), 0o600))
		smalldisk.Run(t, "chattr", "+i", e.dir+"/wraps") // refuses new files, as a full disk does
		old := r.leader.recovery
		recipient := r.replaceRecoveryKey()
		if got := r.reports(a, healthOK, ""); got.Recovery != old {
			r.Errorf("after a failed write, the report is %v", got)
		}
		r.lacks(a, segment)
		smalldisk.Run(t, "chattr", "-i", e.dir+"/wraps")
		time.Sleep(time.Minute)
		if got := r.reports(a, healthOK, ""); got.Recovery != recipient {
			r.Errorf("the wrap is not for the new key: %v", got)
		}
		r.unlockByHand(e.dir)

		r.ok(os.Remove(e.dir + "/wraps/recovery"))
		r.leader.change(func() { r.leader.term++ })
		if settle(); len(vault.At(e.dir).WrapNames()) > 0 {
			r.Error("an election has made the node look at an idle disk")
		}
	})
}

func TestLockedDisksMove(t *testing.T) {
	first, second := newExt4(t), newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(first.dir)
		r.ok(r.add(a, second.dir))
		a.Close()
		first.unmount()
		second.unmount()
		moved := first.mountAt(second.dir)
		second.mountAt(first.dir)
		r.Silent.Store(true)
		r.start(a)
		for _, got := range a.Reports() {
			if got.Health != healthLocked || (got.Id == uint64(a.id)) != (got.Path == moved.dir) {
				r.Errorf("after an exchange of mount points, a report is %v", got)
			}
		}
		r.Silent.Store(false)
		r.lacks(a, segment)

		a.Close()
		moved.remount()
		smalldisk.Run(t, "chown", "-R", "4711", moved.dir)
		reinstalled := r.startWith(r.options("a", moved.dir))
		reinstalled.id = a.id
		r.lacks(reinstalled, segment)

		reinstalled.Close()
		moved.remount()
		c := r.startWith(r.options("c"))
		c.id = a.id
		r.ok(r.add(c, moved.dir))
		r.lacks(c, segment)
	})
}

func TestCopiesOfAnEncryptedDisk(t *testing.T) {
	e, spare := newExt4(t), newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		a, segment := r.filled(e.dir)
		r.ok(os.CopyFS(spare.dir+"/files", os.DirFS(e.dir)))
		r.fails(r.add(a, spare.dir+"/files"), errors.KindInvalid, "file-by-file copy")
		r.ok(os.RemoveAll(spare.dir + "/files"))
		r.ok(r.add(a, spare.dir))
		a.Close()

		clone := e.clone()
		options := a.options
		options.Disks = []string{clone.dir}
		r.Silent.Store(true)
		_, err := storage.Open(options)
		r.fails(err, errors.KindExist, "is a clone of disk "+a.id.String())

		spare.unmount()
		clone.unmount()
		clone.mountAt(spare.dir)
		r.start(a)
		r.Silent.Store(false)
		r.lacks(a, segment)
		for _, got := range a.Reports() {
			if isOriginal := got.Path == e.dir; (got.Id == uint64(a.id)) != isOriginal || (got.Health == healthOK) != isOriginal {
				r.Errorf("with a clone at another disk's path, a report is %v", got)
			}
		}
	})
}

func TestAnotherClustersDiskIsLeftAlone(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		foreign := newEncryptedRig(rig{pooltest.NewCluster(&memoryLog{}), r.T})
		foreign.Cluster.Name = "foreign"
		foreign.startWith(foreign.options("x", e.dir)).Close()
		a := r.startWith(r.options("a"))
		r.fails(r.add(a, e.dir), errors.KindInvalid, "another cluster")
		listed := r.startWith(r.options("b", e.dir))
		listed.Close()
		e.remount()
		r.fails(r.add(a, e.dir), errors.KindAccess, "another cluster")
		if foreign.unlockByHand(e.dir); r.hasKeyOf(e.dir) {
			r.Error("the cluster has taken another cluster's key")
		}
	})
}

func TestDisksThatCannotBeEncrypted(t *testing.T) {
	e, old := newExt4(t), newExt4(t)
	tmpfs := smalldisk.New(t, "8m")
	withoutFeature, _ := smalldisk.Ext4(t, "32M", "^encrypt")
	runEncrypted(t, func(r *encryptedRig) {
		r.nodeOn("a", nil, old.dir).Close()
		a := r.startWith(r.options("a", old.dir))
		r.ok(os.MkdirAll(e.dir+"/recipes/wraps/falafel", 0o700))
		r.fails(r.add(a, e.dir+"/recipes"), errors.KindNotEmpty, "not empty")
		r.ok(os.RemoveAll(e.dir + "/recipes"))
		r.fails(r.add(a, tmpfs), errors.KindNotSupported, vault.AdmitFlag)
		r.fails(r.add(a, withoutFeature), errors.KindNotSupported, "tune2fs -O encrypt /dev/loop")

		r.leader.change(func() { r.leader.obstacle = "convert the members first" })
		before := r.names(e.dir)
		r.fails(r.add(a, e.dir), errors.KindBusy, "members first; or to use it without encryption, run: dfs disk add --allow")
		waiting := r.startWith(r.options("c", e.dir))
		if len(waiting.Reports()) > 0 || r.names(e.dir) != before {
			r.Errorf("a disk that cannot be encrypted yet has %s", r.names(e.dir))
		}
		if got := r.reports(a, healthOK, ""); got.Encryption != "plain" || !got.Remembered {
			r.Errorf("the report of an old disk is %v", got)
		}
		for _, dir := range []string{withoutFeature, old.dir} {
			if got := r.admit(a, dir); got != "admitted" {
				r.Errorf("%s is %s", dir, got)
			}
		}
		r.leader.change(func() { r.leader.obstacle = "" })
		r.reports(waiting, healthOK, "")
		r.hasState(e.dir, vault.Unlocked)

		r.ok(vault.At(tmpfs).Admit()) // as dfs join does
		r.ok(storage.Check("", []string{tmpfs}))
		r.ok(r.add(a, tmpfs))
		a.Close()
		r.start(a)
		for _, got := range a.Reports() {
			if got.Encryption != "admitted" || got.Health != healthOK {
				r.Errorf("after a restart, a report is %v", got)
			}
		}
	})
}

func TestTheFlagDoesNotPreventEncryption(t *testing.T) {
	e := newExt4(t)
	runEncrypted(t, func(r *encryptedRig) {
		if got := r.admit(r.startWith(r.options("a")), e.dir); got != "encrypted" {
			r.Errorf("the disk is %s", got)
		}
	})
}
