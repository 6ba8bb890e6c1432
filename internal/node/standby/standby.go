package standby

import (
	"cmp"
	"context"
	stderrors "errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/retry"
	"dfs/internal/pool/disk"
	"dfs/internal/vocab/standbydir"
	"dfs/internal/vocab/standbyfeed"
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

// fate is what the node's log says about a whole standby.
type fate int

const (
	unjudged fate = iota
	follows
	behind
	ahead
)

// standby is one directory. Manager.mu guards the fields that change.
type standby struct {
	whereabouts
	host *host

	dir      string // "" until a draft has one
	isDraft  bool
	fate     fate
	written  time.Time // of the last entry, if the fate is ahead
	progress standbyfeed.Progress
	problem  error // of the last run, until it makes progress again

	stop  context.CancelFunc // nil until it is started
	ended chan struct{}
}

// isGone reports whether no standby can return in the place of a remembered one.
func (sb *standby) isGone() bool { return sb.host == nil && sb.fate == behind }

func (sb *standby) isObsolete() bool { return sb.fate == behind || sb.fate == ahead }

// host is a pool disk, from its opening to its closing. Manager.mu guards the fields that change.
type host struct {
	whereabouts
	disk  *disk.Disk
	life  context.Context
	close context.CancelFunc

	isScanned bool
	wrap      passphraseWrap

	failure    error // of the last draft
	retryAt    time.Time
	retryPause time.Duration
}

func (h *host) newStandby(dir string) *standby {
	return &standby{whereabouts: h.whereabouts, host: h, dir: dir, progress: standbyfeed.Progress{Moved: time.Now()}}
}

func (h *host) noteFailure(err error, firstPause time.Duration) {
	h.retryPause = min(max(2*h.retryPause, firstPause), retryPauseMax)
	h.failure, h.retryAt = err, time.Now().Add(h.retryPause)
}

func (h *host) list() (standbydir.Listing, error) {
	dir, err := h.disk.DataDir(h.life)
	if err != nil {
		return standbydir.Listing{}, err
	}
	return standbydir.List(dir)
}

// scan finds the whole standbys of a disk, and removes its drafts.
func (m *Manager) scan(h *host) {
	found, err := h.list()
	for ; err != nil; found, err = h.list() {
		if retry.Sleep(h.life, restartPauseMax) != nil {
			return
		}
		m.opt.Log.Warn("cannot look for a standby", "path", h.Path, "error", err)
	}
	for _, draft := range found.Drafts {
		m.removeDir(h, draft)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if h.life.Err() != nil {
		return
	}
	h.isScanned = true
	chans.Wake(m.wake)
	wasHere := func() bool { return m.current != nil && m.current.host == nil && m.current.Disk == h.Disk }
	for _, dir := range found.Whole {
		sb := h.newStandby(dir)
		m.all = append(m.all, sb)
		if m.current == nil || wasHere() {
			m.current = sb
		}
	}
	if wasHere() {
		m.current.fate, m.current.problem = behind, errGone
	}
}

// keepRunning builds a draft, and then runs the whole standby again and again, until the log cannot continue it.
func (m *Manager) keepRunning(ctx context.Context, sb *standby, patience time.Duration) {
	log := m.opt.Log.With("path", sb.Path)
	if sb.isDraft {
		log.Info("building a standby of the store")
		if err := m.build(ctx, sb); err != nil {
			m.mu.Lock()
			defer m.mu.Unlock()
			sb.problem = err
			if ctx.Err() == nil {
				log.Warn("cannot build a standby of the store", "error", err)
				sb.host.noteFailure(err, patience)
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
		if isFinal || backoff.Wait(ctx) != nil {
			return
		}
	}
}

func (m *Manager) noteEnd(sb *standby, err error) (isNews, isFinal bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isNews = sb.problem == nil
	sb.problem, sb.fate = err, unjudged
	if newer, isAhead := stderrors.AsType[standbyfeed.AheadError](err); isAhead {
		sb.fate, sb.written = ahead, newer.Written
	} else if stderrors.Is(err, standbyfeed.ErrBehind) {
		sb.fate = behind
	}
	return isNews || sb.isObsolete(), sb.isObsolete()
}

// build makes a draft whole. The directory gets its final name last.
func (m *Manager) build(ctx context.Context, sb *standby) error {
	found, err := sb.host.list()
	if err != nil {
		return err
	}
	draft, whole := found.NextDraft, strings.TrimSuffix(found.NextDraft, standbydir.DraftSuffix)
	if err := os.Mkdir(draft, 0o700); err != nil {
		return err
	}
	m.mu.Lock()
	sb.dir = draft
	m.mu.Unlock()
	if err := durable.WriteFile(draft, standbydir.Mark, nil); err != nil {
		return err
	}
	if err := m.runOnce(ctx, sb); err != nil {
		return err
	}
	if err := m.memory.storeFirst(sb.whereabouts); err != nil {
		return err
	}
	if err := os.Rename(draft, whole); err != nil {
		return err
	}
	m.mu.Lock()
	sb.dir, sb.isDraft = whole, false
	m.mu.Unlock()
	return durable.SyncDir(filepath.Dir(whole))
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
		if !sb.isDraft {
			sb.fate = follows
		}
	}
	room := int64(standbydir.RoomBytes(0, sb.host.disk.SizeBytes()))
	return m.opt.Source.Feed(ctx, link, standbyfeed.Options{IsDraft: sb.isDraft, LogBytes: room, Report: report,
		SentMax: m.memory.sentTo(sb.Disk), BeforeSending: func() error { return m.memory.beginSending(sb.Disk) }})
}

// remove ends a standby that has left the fleet, and removes its directory.
func (m *Manager) remove(sb *standby) {
	if sb.stop != nil {
		sb.stop()
		<-sb.ended
	}
	if sb.dir != "" {
		m.removeDir(sb.host, sb.dir)
	}
}

// removeDir leaves what it cannot remove to the next opening of the disk.
func (m *Manager) removeDir(h *host, dir string) {
	_, err := h.disk.DataDir(h.life)
	if err == nil {
		err = removeStandby(dir)
	}
	if err == nil {
		m.opt.Log.Info("removed a standby of the store", "dir", dir)
	} else if h.life.Err() == nil {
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
	draft := dir + standbydir.DraftSuffix
	if err := cmp.Or(os.Rename(dir, draft), durable.SyncDir(filepath.Dir(dir))); err != nil {
		return err
	}
	return os.RemoveAll(draft)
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

func (m *Manager) keepPassphrase(h *host, to vault.Recipient) {
	err := h.disk.KeepPassphrase(h.life, to)
	if err != nil && h.life.Err() == nil {
		m.opt.Log.Warn("cannot update the passphrase of the standby's disk", "path", h.Path, "error", err)
		_ = retry.Sleep(h.life, retryPauseMax) // a new attempt would wake the disk
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	h.wrap.isBusy, h.wrap.isKept = false, err == nil
}
