package rescue

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/loglimit"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
	"dfs/wal"
)

const (
	// heldBytesMax is the memory of the waiting files from which the Rescuer is full.
	heldBytesMax = 256 << 20
	// cleanBytesMax is how many bytes of clean blocks one loss keeps.
	cleanBytesMax = 32 << 20
	// A flush follows batchFilesMax files, or a file that brings their size to batchBytesMax.
	batchFilesMax, batchBytesMax = 256, 8 << 20
	// The pause between attempts grows from pauseMin to pauseMax.
	pauseMin, pauseMax = 250 * time.Millisecond, 10 * time.Second
	// NamesMax is how many paths an away.Files has.
	NamesMax = 5
	// hostBytesMax bounds the host's part of a folder's name.
	hostBytesMax = 64
)

// Rescuer holds the lost files of a file server until they are rescued. It is safe for concurrent use.
type Rescuer struct {
	// HeldBytesMax is heldBytesMax by default. Tests lower it before the first loss.
	HeldBytesMax int64
	// Names supplies the paths that a session does not know.
	Names FormerNames
	// Interlock protects the data that the losses have put at risk.
	Interlock Interlock

	host      string
	log       *slog.Logger
	heldBytes atomic.Int64 // changes under mu

	mu           sync.Mutex
	waiting      []*file // in the order of their rescue
	restrictions []Restriction
	state        away.RescueState
	session      func() Ended // see Watch
	lastLoss     *loss        // gets the pages of mappings

	pages      pageSets // that no waiting file has yet
	pageBytes  int64    // of these and of the waiting files' pages; heldBytes lacks them, so they cannot make the Rescuer full
	writeBacks uint64
	hasPages   chan struct{}
}

// New returns a Rescuer without files.
func New(opts away.RescueOptions, log *slog.Logger) *Rescuer {
	host := strings.ReplaceAll(escape.Line(opts.Host), "/", "_")
	limit := cmp.Or(opts.HeldBytesMax, heldBytesMax)
	return &Rescuer{HeldBytesMax: limit, host: escape.Shorten(host, hostBytesMax), log: log,
		pages: pageSets{}, hasPages: make(chan struct{}, 1)}
}

// IsFull reports whether the Rescuer takes no more files. It becomes true only in Take, and so between two sessions.
func (r *Rescuer) IsFull() bool { return r.heldBytes.Load() >= r.HeldBytesMax }

// Ended is what is left of a session that has ended.
type Ended struct {
	At      time.Time
	Journal *Journal
	Cache   *blockcache.Cache
	// EntryOf returns the name under which an inode was last seen.
	EntryOf func(ino uint64) (Entry, bool)
	// IsSuspect says that the session's memory has failed a check.
	IsSuspect bool
	// Deferred returns the write-backs that have succeeded and are not in the Journal yet. Only a provisional copy asks.
	Deferred func() []Pages
}

// Take copies the lost files out of an ended session, whose cache may be closed afterwards.
func (r *Rescuer) Take(e Ended) {
	r.mu.Lock()
	defer r.mu.Unlock()
	j := e.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	durable := e.Cache.Freeze()
	defer j.close()
	r.Interlock.sessionEnded()
	r.restrictions = append(r.restrictions, lostRestrictions(j.access, durable)...)
	if r.IsFull() { // no change of this session has been acknowledged before it was durable
		return
	}
	l, files := r.collect(e, func() wal.Gen { return durable })
	r.lastLoss = l
	for _, f := range files {
		r.hold(f)
	}
	for _, h := range j.files {
		if mayGetName := h.in.Flags&layout.FlagOrphan != 0; mayGetName && h.modifies() {
			r.Interlock.addPartial(h.in.Ino, h.in.Size, l)
		}
	}
	slices.SortStableFunc(r.waiting, func(a, b *file) int { return cmp.Compare(a.in.Size, b.in.Size) })
}

// collect copies the files and the moves that are not durable out of a session. The caller holds r.mu and the
// Journal's mutex.
func (r *Rescuer) collect(e Ended, durable func() wal.Gen) (l *loss, files []*file) {
	lost := e.Journal.atRisk(durable())
	// Small files come first. A disk image then delays no document, and takes no clean blocks from one.
	slices.SortFunc(lost, func(a, b *history) int {
		return cmp.Or(cmp.Compare(a.in.Size, b.in.Size), cmp.Compare(a.in.Ino, b.in.Ino))
	})
	l = r.newLoss(e.At)
	paths := newPlaces(e.EntryOf)
	spareBytes := min(cleanBytesMax, (r.HeldBytesMax-r.heldBytes.Load())/2)
	if e.IsSuspect { // the cluster has a better copy of each clean block
		spareBytes = 0
	}
	for _, h := range lost {
		f := copyOut(h, e.Cache, durable, &spareBytes)
		if f == nil {
			continue
		}
		f.isSuspect = e.IsSuspect
		f.loss = l
		if len(f.links) > 0 {
			f.path = paths.at(f.in.Ino, f.links[len(f.links)-1])
		} else {
			f.path = paths.of(f.in.Ino)
		}
		for _, user := range h.recipients() {
			forUser := *f
			forUser.writer = user
			files = append(files, &forUser)
		}
	}
	for user, moves := range lostMoves(e.Journal.moves, durable(), paths) {
		f := newNote(user, moves, e.At)
		f.loss = l
		files = append(files, f)
	}
	return l, files
}

func (r *Rescuer) newLoss(at time.Time) *loss {
	return &loss{name: strings.TrimSpace(at.Format("2006-01-02 15.04.05 ") + r.host), folders: map[uint32]folder{}}
}

// hold adds a waiting file. The caller holds r.mu.
func (r *Rescuer) hold(f *file) {
	r.waiting = append(r.waiting, f)
	r.count(f, 1)
	r.Interlock.add(f)
}

// count adds the memory of a file, or subtracts it with the sign -1. The caller holds r.mu.
func (r *Rescuer) count(f *file, sign int64) {
	r.heldBytes.Add(sign * (f.bytes - f.pageBytes))
	r.pageBytes += sign * f.pageBytes
}

// Inodes returns the inode numbers of the waiting files.
func (r *Rescuer) Inodes() map[uint64]bool {
	inos := map[uint64]bool{}
	for _, f := range r.files() {
		inos[f.in.Ino] = true
	}
	return inos
}

func (r *Rescuer) files() []*file {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.waiting)
}

func (r *Rescuer) isIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.waiting) == 0 && len(r.pages) == 0
}

// State describes the rescues so far.
func (r *Rescuer) State() away.RescueState {
	r.mu.Lock()
	defer r.mu.Unlock()
	state := r.state
	state.Waiting = summary(r.waiting)
	for _, s := range r.pages.sorted() {
		if slices.ContainsFunc(r.waiting, func(f *file) bool { return f.in.Ino == s.in.Ino }) {
			continue
		}
		state.Waiting.Count++
		if len(state.Waiting.First) < NamesMax {
			state.Waiting.First = append(state.Waiting.First, s.path.String())
		}
	}
	return state
}

// Run rescues the waiting files. It returns when none is left, or when ctx ends with the session. The Run of the
// session before must have returned.
func (r *Rescuer) Run(ctx context.Context, s Session) {
	if r.isIdle() {
		return
	}
	w := &worker{Session: s, interlock: &r.Interlock, entries: map[uint64]Entry{},
		in: make([]byte, chunkBytes), out: make([]byte, chunkBytes)}
	backoff := retry.Backoff{Min: pauseMin, Max: pauseMax}
	for {
		s.AwaitPages(ctx)
		r.holdPages()
		err := r.attempt(ctx, w)
		if ctx.Err() != nil {
			return
		}
		r.noteResult(err)
		if err == nil || backoff.Wait(ctx) != nil {
			return
		}
	}
}

// attempt tries each waiting file once, and returns the first error. A file that fails does not hold up the others.
func (r *Rescuer) attempt(ctx context.Context, w *worker) (failure error) {
	rescued := map[string]int{} // by folder
	defer r.logRescued(ctx, rescued)
	for files := r.files(); len(files) > 0 && ctx.Err() == nil; {
		var batch []*file
		for bytes := uint64(0); len(files) > 0 && len(batch) < batchFilesMax && bytes < batchBytesMax; files = files[1:] {
			err := w.rescue(ctx, files[0])
			if isUnreachable := errors.Is(err, errors.KindSessionEnded) || ctx.Err() != nil; isUnreachable {
				return cmp.Or(err, ctx.Err())
			}
			r.Interlock.setStalled(files[0], isNoRoom(err))
			if err == nil {
				batch = append(batch, files[0])
				bytes += files[0].in.Size
			}
			failure = cmp.Or(failure, err)
			files[0] = nil // its memory is free after the flush
		}
		if err := w.Flush(ctx); err != nil {
			return err
		}
		r.finish(ctx, batch, rescued)
	}
	return failure
}

// finish forgets files whose rescue is durable, and counts them by folder.
func (r *Rescuer) finish(ctx context.Context, batch []*file, rescued map[string]int) {
	done := map[*file]bool{}
	folder := ""
	for _, f := range batch {
		done[f] = true
		r.Interlock.finish(f)
		folder = cmp.Or(f.saved.folder, folder)
		if !f.isNote() {
			rescued[f.saved.folder]++
		} else if f.saved.ino != 0 {
			r.log.WarnContext(loglimit.Exempt(ctx), "moves were undone: make them again", "list", f.saved.path)
		}
		if f.saved.ino != 0 && f.fullSuffix(f.saved.suffix) != "" {
			r.log.WarnContext(ctx, "a rescued file may differ from what was written: check it", "file", f.saved.path)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.Folder = cmp.Or(folder, r.state.Folder)
	r.waiting = slices.DeleteFunc(r.waiting, func(f *file) bool { return done[f] })
	for _, f := range batch {
		r.count(f, -1)
	}
}

func (r *Rescuer) logRescued(ctx context.Context, rescued map[string]int) {
	ctx = loglimit.Exempt(ctx)
	for _, folder := range slices.Sorted(maps.Keys(rescued)) {
		if folder == "" {
			r.log.InfoContext(ctx, "files are whole in their place, and need no rescue", "files", rescued[folder])
		} else {
			r.log.WarnContext(ctx, "files were rescued: move them back, or delete them", "folder", folder, "files", rescued[folder])
		}
	}
}

// noteResult logs a failure unless the attempt before had the same cause.
func (r *Rescuer) noteResult(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.state.Cause = ""
		return
	}
	r.state.Failures++
	if cause := err.Error(); cause != r.state.Cause {
		r.state.Cause = cause
		r.log.Error("files cannot be rescued yet; they stay in memory while this mount tries again",
			"files", len(r.waiting), "bytes", r.heldBytes.Load()+r.pageBytes, "cause", cause)
	}
}
