package trash

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/posixclient"
	"dfs/share"
)

const (
	// ListedMax bounds a Listing.
	ListedMax = 10_000
	// countWait bounds the time for adding up the sizes in folders.
	countWait   = 2 * time.Second
	pageEntries = 1000
	// readsMax is the number of info files that a listing reads at once.
	readsMax = 16
	// arrivalSlack keeps the rename into the trash from counting as a later change.
	arrivalSlack = time.Minute
)

// Entry is a file or a folder in the trash.
type Entry struct {
	Key              string
	Origin           string // its former path in the share
	IsDir            bool
	IsClosed         bool // the account may not list all of it, so Bytes is too small
	Bytes            int64
	Deleted, Expires time.Time // zero if unknown, and if it never expires

	changed time.Time // the newest changeTime in it
}

// Listing has the newest entries first.
type Listing struct {
	Entries      []Entry
	Bytes        int64
	IsCut        bool // entries are left out
	IsIncomplete bool // entries are left out, or some sizes are too small
}

// Count returns a Listing whose entries have only their keys, kinds and sizes.
func (t Trash) Count(ctx context.Context) (l Listing, _ error) {
	var newest []os.FileInfo
	newestFirst := func(a, b os.FileInfo) int { return ctime(b).Compare(ctime(a)) } // a rename sets the ctime
	keepNewest := func() {
		slices.SortFunc(newest, func(a, b os.FileInfo) int { return cmp.Or(listRank(a)-listRank(b), newestFirst(a, b)) })
		l.IsCut = l.IsCut || len(newest) > ListedMax
		newest = newest[:min(len(newest), ListedMax)]
	}
	err := t.eachName(filesDir, func(entry os.FileInfo) error {
		if IsKey(entry.Name()) && t.shows(entry.Name()) {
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
	l.IsIncomplete = l.IsCut
	slices.SortFunc(newest, newestFirst)
	counting, cancel := context.WithTimeout(ctx, countWait)
	defer cancel()
	for _, top := range newest {
		entry, err := t.measure(counting, top)
		if err != nil && !concernsOneName(err) && !errors.Is(err, context.DeadlineExceeded) {
			return l, err
		}
		l.IsIncomplete = l.IsIncomplete || err != nil
		l.Bytes += entry.Bytes
		l.Entries = append(l.Entries, entry)
	}
	return l, nil
}

// shows is false for an entry that is kept for another account.
func (t Trash) shows(key string) bool {
	return !strings.Contains(key, share.ViewerMark) || strings.HasSuffix(key, t.user.OwnMark())
}

// listRank keeps an app's churn from pushing a person's entries out of a listing.
func listRank(entry os.FileInfo) int {
	if isAppKey(entry.Name()) {
		return 1
	}
	return 0
}

func ctime(info os.FileInfo) time.Time {
	stat, _ := posixclient.StatOf(info)
	return stat.Ctime
}

// measure returns what it has counted, also with an error.
func (t Trash) measure(ctx context.Context, top os.FileInfo) (Entry, error) {
	entry := Entry{Key: top.Name(), IsDir: top.IsDir()}
	err := t.walk(ctx, entryPath(entry.Key), top, func(file os.FileInfo) error {
		if !file.IsDir() {
			entry.Bytes += file.Size()
		}
		if changed := changeTime(file); changed.After(entry.changed) {
			entry.changed = changed
		}
		return nil
	})
	entry.IsClosed = errors.Is(err, os.ErrPermission)
	return entry, err
}

// walk visits a file, or a directory and all below it.
func (t Trash) walk(ctx context.Context, name string, entry os.FileInfo, visit func(os.FileInfo) error) error {
	if err := visit(entry); err != nil || !entry.IsDir() {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return t.eachName(name, func(child os.FileInfo) error {
		return cmp.Or(t.walk(ctx, path.Join(name, child.Name()), child, visit), ctx.Err())
	})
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
			entry.Expires = postponed(i.expires, entry.changed)
			return err
		})
	}
	return l, reads.Wait()
}

// postponed returns when an entry expires that may have changed since its deletion.
func postponed(expires, changed time.Time) time.Time {
	if later := changed.Add(Life); !expires.IsZero() && later.Sub(expires) > arrivalSlack {
		return later
	}
	return expires
}
