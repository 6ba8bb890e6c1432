package lockserver

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// markPrefix begins the catalog's key for a lapsed session. The writer follows, in decimal. The value is the epoch
// that proposed the mark, also in decimal.
const markPrefix = "lapsed/"

const neededMessage = "something that an absent session holds is needed"

// absenceChange is an Output that concerns the reign, whether or not the session has a stream.
type absenceChange uint8

const (
	becameAbsent absenceChange = iota + 1
	needsMark
)

func (r *reign) absenceChanged(o Output) {
	s := r.table.sessions[o.Session]
	if s == nil {
		return
	}
	name := s.label.name
	if o.change == needsMark {
		r.proposals.Go(func() { r.mark(o.Session, name) })
		return
	}
	r.log.Info("a session's lease has expired; it is absent until one of its locks is needed", "session", s.id, "name", name)
	if st := r.streams[s.id]; st != nil && st.number == o.Stream {
		st.close(errors.New(errors.KindUnavailable, "the lease of session %d has expired", s.id))
	}
	if r.feed.demand.IsOn() {
		r.publishGap(s, "is absent")
	}
}

// logNeed says which lock an absent session is fenced for, if it is one.
func (r *reign) logNeed(id blockstore.WriterID) {
	if s := r.table.sessions[id]; s != nil && s.absence.needed != 0 {
		r.log.Info(neededMessage, "session", id, "need", describe(s.absence.needed))
	}
}

// mark records a lapse in the log. Like a fence, a mark cannot come from a leader that was deposed.
func (r *reign) mark(id blockstore.WriterID, name string) {
	put := blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: markKey(id), Value: markValue(r.epoch),
		IfVersion: blockstore.AnyVersion}
	res, isKnown := r.proposeUntilKnown(blockstore.CatalogCommand(put))
	if !isKnown {
		return
	}
	r.do(func(now time.Time) { r.table.finishLapse(now, id, res.Err == nil) })
	if res.Err == nil {
		r.log.Info("released the shared locks of an absent session", "session", id, "name", name)
	}
}

// proposeUntilKnown repeats an idempotent command until it has a result, or the reign ends.
func (r *reign) proposeUntilKnown(cmd blockstore.Command) (res blockstore.Result, isKnown bool) {
	for {
		if res, err := r.s.p.Propose(r.ctx, cmd); err == nil {
			return res, true
		}
		if retry.Sleep(r.ctx, 50*time.Millisecond) != nil {
			return res, false
		}
	}
}

func markKey(id blockstore.WriterID) string { return markPrefix + strconv.FormatUint(uint64(id), 10) }

func markValue(epoch blockstore.Epoch) []byte { return strconv.AppendUint(nil, uint64(epoch), 10) }

// markedWriter is a writer with a mark in the catalog.
type markedWriter struct {
	id     blockstore.WriterID
	isLive bool
	// hasExpired says that the writer has not attached since the mark was proposed, so no leader has renewed its lease.
	// A proposal may reach the log in a later term of the same node.
	hasExpired bool
}

func (r *reign) markedWriters() (list []markedWriter) {
	r.s.p.View(func(state *blockstore.State, _ uint64) {
		for _, entry := range state.CatalogList(markPrefix) {
			id, err := strconv.ParseUint(strings.TrimPrefix(entry.Key, markPrefix), 10, 64)
			if err != nil {
				continue
			}
			w, isLive := state.Writer(blockstore.WriterID(id))
			list = append(list, markedWriter{blockstore.WriterID(id), isLive, bytes.Equal(entry.Value, markValue(w.Epoch))})
		}
	})
	return list
}

// endMarked begins a reign. No marked session is renewed again, and nobody has to wait for one whose lease is over.
func (r *reign) endMarked() {
	for _, w := range r.markedWriters() {
		s := r.table.sessions[w.id]
		if s == nil {
			continue
		}
		r.table.doom(s, "the session was absent when the leader changed")
		r.table.keepOrphans(time.Now(), w.id)
		if w.hasExpired {
			s.expires = time.Time{}
		}
	}
}

// sweepMarks deletes the marks of ended sessions, until the reign ends.
func (r *reign) sweepMarks() {
	for retry.Sleep(r.ctx, time.Second) == nil {
		var ops []blockstore.CatalogOp
		for _, w := range r.markedWriters() {
			if !w.isLive && len(ops) < blockstore.CatalogOpsMax {
				ops = append(ops, blockstore.CatalogOp{Action: blockstore.CatalogDelete, Key: markKey(w.id), IfVersion: blockstore.AnyVersion})
			}
		}
		if len(ops) > 0 {
			r.proposeUntilKnown(blockstore.CatalogCommand(ops...))
		}
	}
}
