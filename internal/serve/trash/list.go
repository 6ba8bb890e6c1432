package trash

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/posixclient"
)

const (
	// ListedMax bounds a Listing.
	ListedMax = 10_000
	// countWait bounds the time for adding up the sizes in folders.
	countWait   = 2 * time.Second
	pageEntries = 1000
	// readsMax is the number of info files that a listing reads at once.
	readsMax = 16
)

// Entry is a file or a folder in the trash.
type Entry struct {
	Key              string
	Origin           string // its former path in the share
	IsDir            bool
	Bytes            int64
	Deleted, Expires time.Time // zero if unknown, and if it never expires
}

// Listing has the newest entries first.
type Listing struct {
	Entries      []Entry
	Bytes        int64
	IsIncomplete bool // entries are left out, or some sizes are too small
}

// Count returns a Listing whose entries have only their keys, kinds and sizes.
func (t Trash) Count(ctx context.Context) (l Listing, _ error) {
	var newest []os.FileInfo
	keepNewest := func() {
		slices.SortFunc(newest, func(a, b os.FileInfo) int { return ctime(b).Compare(ctime(a)) }) // a rename sets the ctime
		l.IsIncomplete = l.IsIncomplete || len(newest) > ListedMax
		newest = newest[:min(len(newest), ListedMax)]
	}
	err := t.eachName(filesDir, func(entry os.FileInfo) error {
		if IsKey(entry.Name()) {
			newest = append(newest, entry)
		}
		if len(newest) == 2*ListedMax {
			keepNewest()
		}
		return ctx.Err()
	})
	if err != nil {
		return l, err
	}
	keepNewest()
	counting, cancel := context.WithTimeout(ctx, countWait)
	defer cancel()
	for _, entry := range newest {
		bytes, err := t.bytesOf(counting, entryPath(entry.Name()), entry)
		if err != nil && !concernsOneName(err) && !errors.Is(err, context.DeadlineExceeded) {
			return l, err
		}
		l.IsIncomplete = l.IsIncomplete || err != nil
		l.Bytes += bytes
		l.Entries = append(l.Entries, Entry{Key: entry.Name(), IsDir: entry.IsDir(), Bytes: bytes})
	}
	return l, nil
}

func ctime(info os.FileInfo) time.Time {
	stat, _ := posixclient.StatOf(info)
	return stat.Ctime
}

// bytesOf returns what it has counted, also with an error.
func (t Trash) bytesOf(ctx context.Context, name string, entry os.FileInfo) (sum int64, _ error) {
	if !entry.IsDir() {
		return entry.Size(), nil
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	err := t.eachName(name, func(child os.FileInfo) error {
		bytes, err := t.bytesOf(ctx, path.Join(name, child.Name()), child)
		sum += bytes
		return cmp.Or(err, ctx.Err())
	})
	return sum, err
}

// List is Count with the entries' origins and times.
func (t Trash) List(ctx context.Context) (Listing, error) {
	l, err := t.Count(ctx)
	if err != nil {
		return l, err
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(readsMax)
	for n := range l.Entries {
		reads.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			entry := &l.Entries[n]
			i, err := t.readInfo(entry.Key)
			entry.Origin = i.origin
			entry.Deleted = i.deleted
			entry.Expires = i.expires
			return err
		})
	}
	return l, reads.Wait()
}
