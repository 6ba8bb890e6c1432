package trash

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/internal/client/fileconn"
	"dfs/posixclient"
	"dfs/share"
)

const (
	appPrefix = "dfs-app-"
	// youngLife is how long an app's entry stays if room is short, but no write needs it yet.
	youngLife = 24 * time.Hour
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

// yielding lists the entries that apps have deleted before a time and that are not spared, oldest first, with their sizes.
func (t Trash) yielding(ctx context.Context, before time.Time) iter.Seq2[string, int64] {
	return func(use func(key string, bytes int64) bool) {
		var files []os.FileInfo
		_ = t.eachName(filesDir, func(entry os.FileInfo) error {
			if isAppKey(entry.Name()) && entry.Name() < appKeyAt(before) {
				files = append(files, entry)
			}
			return ctx.Err()
		})
		slices.SortFunc(files, func(a, b os.FileInfo) int { return strings.Compare(a.Name(), b.Name()) })
		for _, file := range files {
			if i, err := t.readInfo(file.Name()); err != nil || i.isSpared {
				continue
			}
			entry, _ := t.measure(ctx, file) // a part is better than nothing
			if ctx.Err() != nil || !use(entry.Key, entry.Bytes+entryBytes) {
				return
			}
		}
	}
}

// yield purges entries until it has freed so many bytes. It skips what it cannot purge.
func (t Trash) yield(ctx context.Context, bytes int64, before time.Time) (hasFreed bool) {
	for key, size := range t.yielding(ctx, before) {
		if unlessMissing(t.Purge(ctx, key)) == nil {
			bytes -= size
			hasFreed = true
		}
		if bytes <= 0 {
			break
		}
	}
	return hasFreed
}

// MayFit is false if so many bytes would not fit at a name after all apps' entries have yielded.
func (k Keeper) MayFit(name string, bytes int64) bool {
	usage, err := k.User.Files.StatFSAt(path.Dir(name))
	if err != nil {
		return true
	}
	missing := bytes - int64(usage.Free)
	for _, t := range k.trashesInTheWay(name, syscall.EDQUOT) {
		for _, size := range t.yielding(k.User.WhileLoggedIn(), time.Now()) {
			if missing -= size; missing <= 0 {
				return true
			}
		}
	}
	cluster, err := k.User.Files.StatFS()
	hasNoQuota := err == nil && cluster.Total == usage.Total // then other trashes can make room too
	return missing <= 0 || hasNoQuota && uint64(bytes) <= usage.Total
}

// moveMayFit measures a source that enters a quota.
func (k Keeper) moveMayFit(ctx context.Context, from, to string) bool {
	source, err := k.User.Files.Lstat(from)
	if err != nil || k.shareAQuota(path.Dir(to), path.Dir(from)) {
		return true
	}
	var bytes int64
	share := Trash{Files: k.User.Files}
	_ = share.walk(ctx, from, source, func(file os.FileInfo) error { // a part is better than nothing
		stat, _ := posixclient.StatOf(file)
		bytes += stat.Blocks * 512 / int64(max(stat.Nlink, 1))
		return nil
	})
	return k.MayFit(to, bytes)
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
	return k.yieldTo(name, change, change())
}

// yieldTo is WithRoom after a first attempt, which has returned err.
func (k Keeper) yieldTo(name string, change func() error, err error) error {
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
	dir, err := share.RealPath(k.User.Files, dir)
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

// shareAQuota compares the tightest quotas around two directories. It is false if only the first has no file left.
func (k Keeper) shareAQuota(a, b string) bool {
	usageA, errA := k.User.Files.StatFSAt(a)
	usageB, errB := k.User.Files.StatFSAt(b)
	isOnlyAFull := usageA.FilesFree == 0 && usageB.FilesFree > 0
	return errA == nil && errB == nil && usageA.Total == usageB.Total && !isOnlyAFull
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
		for percent, before := range map[uint64]time.Time{15: now.Add(-youngLife), 2: now} {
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
func Chores() []share.Chore {
	return []share.Chore{
		{Name: "expiring the trash", Every: time.Hour, Do: inEachTrash(Trash.Expire)},
		{Name: "making room in the trash", Every: time.Minute, Do: inEachTrash(Trash.yieldAhead)},
		{Name: "closing old versions in the trash", Every: time.Hour, Do: inEachTrash(Trash.sealRest)},
	}
}

func inEachTrash(do func(Trash, context.Context, time.Time) error) func(context.Context, *share.User, time.Time) error {
	return func(ctx context.Context, user *share.User, now time.Time) (failures error) {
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
