package fs

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
)

// What a session that ended has lost is told by the name under which this server met the file last.
// Names are kept only for that and for notices, and another server may have renamed the file since:
// the inode's number is told, too.

// lostLogMax bounds the lines about lost files of one session's end.
const lostLogMax = 1000

// untoldMax bounds the files remembered of which nobody was told yet that changes were lost; of more only the log tells.
const untoldMax = 1 << 16

// untold remembers the files that lost changes until somebody was told: a descriptor that was open then, whoever fsyncs the file next, or
// the root, as its fsync is of everything before it.
type untold struct {
	mu   sync.Mutex
	inos map[uint64]bool
}

func (u *untold) add(lost map[uint64]bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.inos == nil {
		u.inos = map[uint64]bool{}
	}
	for ino := range lost {
		if len(u.inos) == untoldMax {
			return
		}
		u.inos[ino] = true
	}
}

func (u *untold) has(ino uint64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.inos[ino]
}

// take reports whether ino lost changes of which nobody was told, as somebody is now; of the root, whether any file did.
func (u *untold) take(ino uint64) (lost bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if ino == layout.RootIno {
		lost = len(u.inos) > 0
		clear(u.inos)
		return lost
	}
	lost = u.inos[ino]
	delete(u.inos, ino)
	return lost
}

func errLost() error {
	return errors.New(errors.KindIO, "data written before the session with the cluster ended is lost: write it again")
}

// loss says which calls through a descriptor are still to report lost data. Only an fsync ends that, because the others' errors may reach nobody
// (decision 24).
type loss uint8

const (
	lossAtWrite   loss = 1 << iota // the next write
	lossAtSplit                    // a write before that one, whose error the kernel may turn into a short count
	lossAtRelease                  // the release, unless a close comes first
	lossAtSync                     // the next fsync, and each close before it

	lossNone   loss = 0
	lossUntold      = lossAtWrite | lossAtSplit | lossAtRelease | lossAtSync
)

// tellLost returns the report of lost data if it is due at this call, after which it is due no more at those in `ends`.
func (h *handle) tellLost(at, ends loss) error {
	if err := h.fail(); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost&at == 0 {
		return nil
	}
	h.lost &^= ends
	return errLost()
}

// takeLostWrite returns what a change of the contents through h is to report of lost data, once a descriptor. It must
// be called under the session that makes the change, because the one before may have ended while the call waited.
func (h *handle) takeLostWrite() error { return h.tellLost(lossAtWrite, lossAtWrite|lossAtSplit) }

// tellLostWrite is takeLostWrite for a write at off, whose error may not reach the program:
//
//  1. The kernel splits a write(2) into requests (fuse_perform_write), and a later one of them fails.
//  2. The program gets a short count, and writes the rest. That write must fail too, or it would follow a hole.
//
// A copy never ends the report, because libraries fall back to write(2) when copy_file_range fails.
func (h *handle) tellLostWrite(off uint64, w writing) error {
	if w.isCopy() {
		return h.tellLost(lossAtWrite, lossNone)
	}
	first := h.tellLost(lossAtSplit, lossAtSplit)
	if mayBeSplit := off > 0 || w.atEnd; !mayBeSplit {
		_ = h.takeLostWrite() // a program that starts again needs no second report
		return first
	}
	if first != nil {
		return first
	}
	return h.takeLostWrite()
}

// checkWriteAfterLoss reports lost data to a write, or refuses one that would destroy what a rescue needs.
func (g *sessionGuard) checkWriteAfterLoss(h *handle, off uint64, length int, w *writing) error {
	if err := h.tellLostWrite(off, *w); err != nil {
		return err
	}
	// The interlock lets a write-back pass, because the kernel would not repeat it. The rescued copy then gets a mark.
	if w.atEnd || w.kind == IOWriteBack {
		return nil
	}
	return g.interlockBytes(h.ino, off, off+uint64(length))
}

// reportAtClose returns the report of lost data for a close(2).
func (g *lossGuard) reportAtClose(h *handle) error { return h.tellLost(lossAtSync, lossAtRelease) }

// reportAtRelease returns the report of lost data for the release of a handle of ino, unless a close has given it.
func (g *lossGuard) reportAtRelease(ino uint64, lost loss) error {
	switch {
	case lost&lossAtRelease != 0:
		return errLost()
	case lost != lossNone:
		g.untold.take(ino)
	}
	return nil
}

// takeLostSync is takeLostWrite for an fsync, which also reports what was lost before the file was opened. A thin client's numbered request is done
// again, and what it was answered before is durable: it has lost nothing.
func (g *lossGuard) takeLostSync(ctx context.Context, h *handle) error {
	err := h.tellLost(lossAtSync, lossUntold)
	if err != nil {
		g.untold.take(h.ino)
	}
	if clientRequestOf(ctx) != nil {
		return h.fail()
	}
	if err == nil && h.kernel && g.untold.take(h.ino) { // a thin client has no part in what others lost
		return errLost()
	}
	return err
}

// entryAt is a name in a directory.
type entryAt struct {
	dir  uint64
	name string
}

// met notes the name under which n was met: of a file with several, the one used last.
func (n *node) met(at entryAt) {
	if old := n.at.Load(); old == nil || *old != at {
		n.at.Store(&at)
	}
}

// logLost logs what was lost, by name.
func (g *sessionGuard) logLost(lost map[uint64]bool) {
	awaitsRescue := g.rescuer.Inodes()
	messages := map[string]string{}
	for ino := range lost {
		file := g.path(ino)
		switch {
		case awaitsRescue[ino]:
			messages[file] = "unsaved changes of a file could not be applied; the file will be rescued"
		case g.rescues && isDirectory(g.ss.nodes.peek(ino)): // its new files are not lost
			messages[file] = "unsaved changes of a directory could not be applied"
		default:
			messages[file] = "unsaved changes of a file are lost"
		}
	}
	for i, file := range slices.Sorted(maps.Keys(messages)) {
		if i == lostLogMax {
			g.s.log.Warn("unsaved changes of more files could not be applied", "more", len(messages)-i)
			return
		}
		g.s.log.WarnContext(loglimit.Exempt(g.ss.ctx), messages[file], slog.String("file", file))
	}
}

// path is where ino was met, as far as this server knows, with its number.
func (g *sessionGuard) path(ino uint64) string {
	if _, hasName := g.lastEntry(ino); !hasName && ino != layout.RootIno {
		return fmt.Sprintf("(inode %d)", ino)
	}
	return fmt.Sprintf("%s (inode %d)", rescue.Path(ino, g.lastEntry), ino)
}
