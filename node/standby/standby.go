package standby

import (
	"cmp"
	"context"
	stderrors "errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dfs/blockstore/newest"
	"dfs/blockstore/standbydir"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/auth/vault"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/retry"
	"dfs/pool/disk"
)

// This file has the goroutines that touch a pool disk. Each may hang with its disk.

// restartPauseMax lies between two starts of a standby that keeps failing, and retryPauseMax between two drafts on a disk.
const restartPauseMax, retryPauseMax = 20 * time.Second, time.Hour

// trialTime is the first part of a run after a failure, in which progress does not count. A standby on a full disk, for
// example, starts well each time. So does one on a dying disk, whose first append may take long to fail.
const trialTime = 5 * time.Second

var (
	errNoProgress = stderrors.New("it makes no progress")
	errGone       = stderrors.New("its directory is gone")
)

// state is a step in a standby's life. The package comment has the transitions.
type state int

const (
	unjudged  state = iota // whole, and not compared with the node's log since its last start
	draft                  // being built
	following              // the node's log continues it
	behind                 // the node's log no longer reaches it
	ahead                  // it has an entry that the node's log lacks
)

// standby is one directory. Manager.mu guards the fields that change.
type standby struct {
	diskRef
	disk *openDisk // nil for a current standby whose disk is closed

	dir      string // "" until a draft has one
	state    state
	written  time.Time       // of the last entry, if it is ahead
	version  *newest.Version // likewise, once it is inspected
	progress standbyfeed.Progress
	problem  error // of the last run, until it makes progress again

	stop  context.CancelFunc // nil until it is started
	ended chan struct{}
}

// isGone reports whether no standby can return in the place of a remembered one.
func (sb *standby) isGone() bool { return sb.disk == nil && sb.state == behind }

func (sb *standby) isObsolete() bool { return sb.state == behind || sb.state == ahead }

// openDisk is a pool disk, from its opening to its closing. Manager.mu guards the fields that change.
type openDisk struct {
	diskRef
	*disk.Disk
	life  context.Context
	close context.CancelFunc

	isScanned bool
	wrap      passphraseWrap
	minimum   diskMinimum

	failure    error // of the last draft
	retryAt    time.Time
	retryPause time.Duration
}

func (d *openDisk) newStandby(dir string) *standby {
	return &standby{diskRef: d.diskRef, disk: d, dir: dir, progress: standbyfeed.Progress{Moved: time.Now()}}
}

func (d *openDisk) noteFailure(err error, firstPause time.Duration) {
	d.retryPause = min(max(2*d.retryPause, firstPause), retryPauseMax)
	d.failure, d.retryAt = err, time.Now().Add(d.retryPause)
}

func (d *openDisk) list() (standbydir.Listing, error) {
	dir, err := d.DataDir(d.life)
	if err != nil {
		return standbydir.Listing{}, err
	}
	return standbydir.List(dir)
}

// scan finds the whole standbys of a disk, and removes its drafts.
func (m *Manager) scan(d *openDisk) {
	found, err := d.list()
	for ; err != nil; found, err = d.list() {
		if retry.Sleep(d.life, restartPauseMax) != nil {
			return
		}
		m.opt.Log.Warn("cannot look for a standby", "path", d.Path, "error", err)
	}
	for _, dir := range found.Drafts {
		m.removeDir(d, dir)
	}
	minimum, err := newest.ReadMinimum(filepath.Dir(found.NextDraft))
	if err != nil {
		m.opt.Log.Warn("a disk's minimum for the standby is unreadable", "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if d.life.Err() != nil {
		return
	}
	d.isScanned = true
	d.minimum.stored = minimum
	chans.Wake(m.wake)
	wasHere := func() bool { return m.current != nil && m.current.disk == nil && m.current.DiskID == d.DiskID }
	for _, dir := range found.Whole {
		sb := d.newStandby(dir)
		m.all = append(m.all, sb)
		if m.current == nil || wasHere() {
			m.current = sb
		}
	}
	if wasHere() {
		m.current.state, m.current.problem = behind, errGone
	}
}

// keepRunning builds a draft, and then runs the whole standby again and again, until the log cannot continue it.
func (m *Manager) keepRunning(ctx context.Context, sb *standby, patience time.Duration) {
	log := m.opt.Log.With("path", sb.Path)
	if sb.state == draft {
		log.Info("building a standby of the store")
		if err := m.build(ctx, sb); err != nil {
			m.mu.Lock()
			defer m.mu.Unlock()
			sb.problem = err
			if ctx.Err() == nil {
				log.Warn("cannot build a standby of the store", "error", err)
				sb.disk.noteFailure(err, patience)
			}
			return
		}
		log.Info("the standby of the store is whole")
	}
	for backoff := (retry.Backoff{Min: time.Second, Max: restartPauseMax}); ; {
		err := m.runOnce(ctx, sb)
		if ctx.Err() != nil {
			return
		}
		isNews, isFinal := m.noteEnd(sb, err)
		if isNews {
			log.Warn("the standby of the store has stopped", "because", err)
		}
		if _, isAhead := stderrors.AsType[standbyfeed.AheadError](err); isAhead {
			m.inspect(sb)
		}
		if isFinal || backoff.Wait(ctx) != nil {
			return
		}
	}
}

func (m *Manager) noteEnd(sb *standby, err error) (isNews, isFinal bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isNews = sb.problem == nil
	sb.problem, sb.state = err, unjudged
	if newer, isAhead := stderrors.AsType[standbyfeed.AheadError](err); isAhead {
		sb.state, sb.written = ahead, newer.Written
		m.wasAhead.Store(true)
	} else if stderrors.Is(err, standbyfeed.ErrBehind) {
		sb.state = behind
	}
	return isNews || sb.isObsolete(), sb.isObsolete()
}

// build makes a draft whole. The directory gets its final name last.
func (m *Manager) build(ctx context.Context, sb *standby) error {
	found, err := sb.disk.list()
	if err != nil {
		return err
	}
	draftDir, wholeDir := found.NextDraft, strings.TrimSuffix(found.NextDraft, standbydir.DraftSuffix)
	if err := os.Mkdir(draftDir, 0o700); err != nil {
		return err
	}
	m.mu.Lock()
	sb.dir = draftDir
	m.mu.Unlock()
	if err := durable.WriteFile(draftDir, standbydir.Mark, nil); err != nil {
		return err
	}
	if err := m.runOnce(ctx, sb); err != nil {
		return err
	}
	if err := m.memory.storeFirst(sb.diskRef); err != nil {
		return err
	}
	if err := os.Rename(draftDir, wholeDir); err != nil {
		return err
	}
	m.mu.Lock()
	sb.dir, sb.state = wholeDir, unjudged
	m.mu.Unlock()
	return durable.SyncDir(filepath.Dir(wholeDir))
}

// runOnce starts the standby's process, and feeds it.
func (m *Manager) runOnce(ctx context.Context, sb *standby) error {
	link, wait, err := m.opt.Start(sb.dir)
	if err != nil {
		return err
	}
	defer wait()
	began := time.Now()
	report := func(p standbyfeed.Progress) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if isOnTrial := sb.problem != nil && p.Moved.Sub(began) < trialTime; isOnTrial {
			return
		}
		sb.progress, sb.problem = p, nil
		if sb.state != draft {
			sb.state = following
		}
	}
	room := int64(standbydir.RoomBytes(0, sb.disk.SizeBytes()))
	return m.opt.Source.Feed(ctx, link, standbyfeed.Options{IsDraft: sb.state == draft, LogBytes: room, Report: report,
		SentMax: m.memory.sentTo(sb.DiskID), BeforeSending: func() error { return m.memory.beginSending(sb.DiskID) }})
}

// remove ends a standby that the planner has dropped, and removes its directory.
func (m *Manager) remove(sb *standby) {
	if sb.stop != nil {
		sb.stop()
		<-sb.ended
	}
	if sb.dir != "" {
		m.removeDir(sb.disk, sb.dir)
	}
}

// removeDir leaves what it cannot remove to the next opening of the disk.
func (m *Manager) removeDir(d *openDisk, dir string) {
	_, err := d.DataDir(d.life)
	if err == nil {
		err = removeStandby(dir)
	}
	if err == nil {
		m.opt.Log.Info("removed a standby of the store", "dir", dir)
	} else if d.life.Err() == nil {
		m.opt.Log.Warn("cannot remove a standby of the store", "dir", dir, "error", err)
	}
}

// removeStandby first makes a draft of a whole standby, so that no part of one passes for whole.
func removeStandby(dir string) error {
	lock, err := lockfile.Lock(filepath.Join(dir, "node.lock"), 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if strings.HasSuffix(dir, standbydir.DraftSuffix) {
		return os.RemoveAll(dir)
	}
	if !hostfile.Exists(filepath.Join(dir, standbydir.Mark)) {
		return errors.New(errors.KindInvalid, "it lacks the file %q, so it may be in use as a store", standbydir.Mark)
	}
	draftDir := dir + standbydir.DraftSuffix
	if err := cmp.Or(os.Rename(dir, draftDir), durable.SyncDir(filepath.Dir(dir))); err != nil {
		return err
	}
	return os.RemoveAll(draftDir)
}

// passphraseWrap is what is known of a disk's wrap for the passphrase.
type passphraseWrap struct {
	isKept bool // the disk has the wrap for public, or is getting it
	public string
	isBusy bool
}

// isDue begins a change of the wrap, if one is needed.
func (w *passphraseWrap) isDue(to vault.Recipient) bool {
	if w.isBusy || w.isKept && w.public == to.Public {
		return false
	}
	*w = passphraseWrap{isKept: true, public: to.Public, isBusy: true}
	return true
}

func (m *Manager) keepPassphrase(d *openDisk, to vault.Recipient) {
	err := d.KeepPassphrase(d.life, to)
	if err != nil && d.life.Err() == nil {
		m.opt.Log.Warn("cannot update the passphrase of the standby's disk", "path", d.Path, "error", err)
		_ = retry.Sleep(d.life, retryPauseMax) // a new attempt would wake the disk
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	d.wrap.isBusy, d.wrap.isKept = false, err == nil
}
