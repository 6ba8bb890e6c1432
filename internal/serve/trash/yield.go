package trash

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/internal/client/fileconn"
	"dfs/internal/serve"
	"dfs/posixclient"
)

const (
	appPrefix = "dfs-app-"
	// spareLife is how long an app's entry is spared after an upload that has not ended well, or if no write needs its room.
	spareLife = 24 * time.Hour
	// A first step frees a hundredth of the quota or the cluster, but at most stepBytesMax, because a write waits for it.
	stepBytesMax = 64 << 20
	// entryBytes is what a quota counts for an entry's two names and its info file.
	entryBytes = 12 << 10
)

// appKeyAt begins the key of an app's entry, so these keys sort by age.
func appKeyAt(deleted time.Time) string {
	return fmt.Sprintf("%s%019d-", appPrefix, deleted.UnixNano())
}

func isAppKey(key string) bool { return strings.HasPrefix(key, appPrefix) }

func (t Trash) newKey(now time.Time) string {
	if t.isApp {
		return appKeyAt(now) + rand.Text()
	}
	return rand.Text()
}

// yield purges the oldest of the entries that apps have deleted before a time, until it has freed so many bytes.
// It skips what it cannot purge.
func (t Trash) yield(ctx context.Context, bytes int64, before time.Time) (hasFreed bool) {
	var keys []string
	_ = t.eachName(filesDir, func(entry os.FileInfo) error {
		if isAppKey(entry.Name()) && entry.Name() < appKeyAt(before) {
			keys = append(keys, entry.Name())
		}
		return ctx.Err()
	})
	slices.Sort(keys)
	for _, key := range keys {
		if bytes <= 0 || ctx.Err() != nil {
			break
		}
		if i, err := t.readInfo(key); err != nil || i.isSpared && time.Since(i.deleted) < spareLife {
			continue
		}
		var entry Entry
		file, err := t.Files.Lstat(entryPath(key))
		if err == nil {
			entry, _ = t.measure(ctx, file) // a part is better than nothing
			err = t.Purge(ctx, key)
		}
		if unlessMissing(err) == nil {
			bytes -= entry.Bytes + entryBytes
			hasFreed = true
		}
	}
	return hasFreed
}

// yieldStep frees twice as much with each step, because nobody knows how much a failed call needs.
func (t Trash) yieldStep(step int) (hasFreed bool) {
	usage, err := t.user.Files.StatFSAt(t.Top)
	bytes := int64(min(usage.Total/100, stepBytesMax)) << min(step, 30)
	return err == nil && t.yield(t.user.WhileLoggedIn(), max(bytes, 1), time.Now())
}

// WithRoom calls change, which needs room for a name and fails without an effect. While that lacks room, apps' entries
// yield. A last attempt follows when none is left, because another request may have purged them.
func (k Keeper) WithRoom(name string, change func() error) error {
	err := change()
	for step, hasFreed := 0, true; hasFreed && LacksRoom(err); step++ {
		trashes := k.trashesInTheWay(name, err)
		if len(trashes) == 0 {
			break
		}
		hasFreed = slices.ContainsFunc(trashes, func(t Trash) bool { return t.yieldStep(step) })
		err = change()
	}
	return err
}

// trashesInTheWay returns the trashes that take the room which a name lacks. None does if an inner quota is full.
func (k Keeper) trashesInTheWay(name string, failure error) (trashes []Trash) {
	dir, _ := path.Split(name)
	dir, err := serve.RealPath(k.User.Files, dir)
	if err != nil || !k.User.IsAccount() {
		return nil
	}
	for _, top := range k.User.Tops() {
		isInTheWay := errors.Is(failure, syscall.ENOSPC) || strings.HasPrefix(dir+"/", top+"/") && k.shareAQuota(dir, top)
		if t, err := Open(k.User, top); err == nil && isInTheWay {
			trashes = append(trashes, t)
		}
	}
	return trashes
}

// shareAQuota compares the tightest quotas around two directories.
func (k Keeper) shareAQuota(a, b string) bool {
	usageA, errA := k.User.Files.StatFSAt(a)
	usageB, errB := k.User.Files.StatFSAt(b)
	return errA == nil && errB == nil && usageA.Total == usageB.Total
}

// Target returns the target for the writes to a file, to which apps' entries yield.
func (k Keeper) Target(f *posixclient.File, name string) fileconn.StreamTarget {
	return roomyTarget{StreamTarget: f.StreamTarget(), keeper: k, name: name}
}

type roomyTarget struct {
	fileconn.StreamTarget
	keeper Keeper
	name   string
}

func (r roomyTarget) WriteAt(p []byte, off int64) (written int, _ error) {
	err := r.keeper.WithRoom(r.name, func() error {
		n, err := r.StreamTarget.WriteAt(p[written:], off+int64(written))
		written += n
		return err
	})
	return written, err
}

// WriteInOrder leaves a lack of room to WriteAt, which the stream calls for one chunk at a time.
func (r roomyTarget) WriteInOrder(p []byte, off int64) (int, error) {
	n, err := r.StreamTarget.WriteInOrder(p, off)
	if LacksRoom(err) && r.keeper.User.IsAccount() {
		return n, nil
	}
	return n, err
}

// yieldAhead makes room for mounts and other accounts, which cannot ask for it. Entries of the last day stay until
// almost nothing is free. It keeps more free than the 10% at which a quota warns.
func (t Trash) yieldAhead(ctx context.Context, now time.Time) error {
	for _, dir := range []string{t.Top, "/"} { // the quota, and the cluster
		for percent, before := range map[uint64]time.Time{15: now.Add(-spareLife), 2: now} {
			usage, err := t.user.Files.StatFSAt(dir)
			if err != nil {
				return err
			}
			if wanted := usage.Total / 100 * percent; usage.Free < wanted {
				t.yield(ctx, int64(wanted-usage.Free), before)
			}
		}
	}
	return nil
}

// Chores are what each writable share with accounts does for the trash.
func Chores() []serve.Chore {
	return []serve.Chore{
		{Name: "expiring the trash", Every: time.Hour, Do: inEachTrash(Trash.Expire)},
		{Name: "making room in the trash", Every: time.Minute, Do: inEachTrash(Trash.yieldAhead)},
	}
}

func inEachTrash(do func(Trash, context.Context, time.Time) error) func(context.Context, *serve.User, time.Time) error {
	return func(ctx context.Context, user *serve.User, now time.Time) (failures error) {
		for _, top := range user.Tops() {
			t, err := Open(user, top)
			if err == nil {
				err = do(t, ctx, now)
			}
			failures = errors.Join(failures, unlessMissing(err))
		}
		return failures
	}
}
