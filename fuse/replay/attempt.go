package replay

import (
	"cmp"
	"context"
	stderrors "errors"
	"time"

	"dfs/fs"
	"dfs/fuse/replay/helper"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

const (
	// useWait is how long after its arrival a notice waits for a name that is in use. An older notice still waits for
	// twice quiet, which outlasts a single lookup.
	useWait = 300 * time.Millisecond
	// useLagMax is the age from which a notice does not wait for the name that was waited for last. Otherwise a name that
	// stays in use would delay the replay with each of its changes.
	useLagMax = 2 * time.Second
)

// attempt is one try to raise the events of a notice.
type attempt struct {
	*Replayer
	n      feed.Queued
	care   caution
	hidden []uint64 // the live directories whose entries this attempt has removed from the kernel
}

func (a *attempt) run(ctx context.Context) error {
	if err := a.ensureHelper(ctx); err != nil {
		return err
	}
	defer a.reattachHidden(ctx)
	if a.care < attribOnly {
		return a.repeatChange(ctx)
	}
	if a.n.Kind == feed.Move {
		return cmp.Or(a.raiseAttrib(ctx, a.n.At), a.raiseAttrib(ctx, a.n.To))
	}
	return a.raiseAttrib(ctx, a.n.At)
}

// reattachHidden looks the hidden directories up. d_splice_alias then reuses their old entries, so that open
// descriptors no longer show "(deleted)".
func (a *attempt) reattachHidden(ctx context.Context) {
	for _, dir := range a.hidden {
		a.leave(ctx)
		_, _ = a.enter(ctx, 0, dir) // else the next task that looks does it
	}
}

func (a *attempt) repeatChange(ctx context.Context) error {
	if a.n.Kind == feed.Move {
		return a.move(ctx)
	}
	op := opOf(&a.n.Notice)
	if op == helper.Rmdir && a.entered[1] != 0 {
		a.leave(ctx) // a descriptor in or below the directory would delay its IN_DELETE_SELF
	}
	if isWithoutParent := a.n.At.Dir == 0 || a.n.Ino == root; isWithoutParent && !a.n.Kind.ChangesName() {
		return a.touchDir(ctx, op)
	}
	at, err := a.reach(ctx, 0, a.n.At)
	switch {
	case err != nil:
		return err
	case a.n.Kind == feed.Create:
		absent := binding{at: at}
		if former := a.Nodes.entryAt(at); former != a.n.Ino {
			absent.removed = former // an upload has replaced it
		}
		return a.change(ctx, op, absent)
	case a.n.Kind == feed.Delete:
		return a.change(ctx, op, a.bindGone(ctx, at, a.n.Ino, a.phantom()))
	}
	return a.touchName(ctx, op, at)
}

func opOf(n *feed.Notice) helper.Op {
	switch {
	case n.Kind == feed.Create && n.IsDir():
		return helper.Mkdir
	case n.Kind == feed.Create:
		return helper.Create
	case n.Kind == feed.Delete && n.IsDir():
		return helper.Rmdir
	case n.Kind == feed.Delete:
		return helper.Unlink
	case n.Kind == feed.Modify:
		return helper.Modify
	case n.Kind == feed.CloseWrite:
		return helper.CloseWrite
	}
	return helper.Attrib
}

func (a *attempt) phantom() uint64 { return phantomOf(a.n.Ino, a.n.IsDir()) }

// bindGone chooses what a removal or a rename unlinks from a name. That is the node id if it has no name left, so that its
// own watchers get IN_DELETE_SELF. Otherwise it is substitute, because the kernel would treat a live node as deleted.
func (a *attempt) bindGone(ctx context.Context, at feed.Place, id, substitute uint64) binding {
	if a.care < phantomsOnly && a.isGone(ctx, id) {
		return binding{at: at, node: id, isGone: true, removed: id}
	}
	return binding{at: at, node: substitute, removed: id}
}

// isGone reports whether the kernel has a node that has lost its last name, and that can be staged.
func (a *attempt) isGone(ctx context.Context, id uint64) bool {
	if n, _ := a.Nodes.get(id); id == root || !n.canBeStagedWhenGone() {
		return false
	}
	attr, err := a.stat(ctx, id)
	return errors.Is(err, errors.KindStale) || err == nil && attr.Nlink == 0
}

func (a *attempt) stat(ctx context.Context, id uint64) (fs.Attr, error) {
	return a.opt.Files.Stat(ctx, id, false)
}

// move uses the real node if the kernel still has it under the old name. Its watchers then get IN_MOVE_SELF, and
// descriptors and working directories get the new path.
func (a *attempt) move(ctx context.Context) error {
	from, err := a.reach(ctx, 0, a.n.At)
	if err != nil {
		return err
	}
	to, err := a.reach(ctx, 1, a.n.To)
	if err != nil || from.Dir == outside && to.Dir == outside {
		return err
	}
	live, err := a.Stage.find(ctx, from)
	if err != nil {
		return err
	}
	source := binding{at: from, node: a.phantom()}
	hasLeft := live != a.n.Ino && (a.Nodes.isOnlyAt(a.n.Ino, from) || a.Nodes.entryAt(from) == a.n.Ino)
	if hasLeft && to.Dir != outside && a.care < phantomsOnly {
		source.node = a.n.Ino
	}
	return a.change(ctx, helper.Rename, source, a.bindGone(ctx, to, a.n.Victim, 0))
}

// change raises the event of a creation, a removal or a rename.
func (a *attempt) change(ctx context.Context, op helper.Op, names ...binding) error {
	for _, b := range names {
		if err := a.awaitUnused(ctx, b); err != nil {
			return err
		}
	}
	a.evict(ctx, names[0])
	if op == helper.Rename {
		a.bringBack(ctx, names[1])
	}
	if a.n.IsDir() && op != helper.Rmdir {
		a.newDirs.expect(a.n.Ino, names[len(names)-1].at.Dir, a.n.Since)
	}
	call := helper.Call{Op: op, Name: names[0].at.Name, NewName: names[len(names)-1].at.Name}
	return a.perform(ctx, call, &script{op: op, bindings: names, node: a.phantom()})
}

// awaitUnused returns errInUse if a name cannot be hidden soon. The Stage decides again, under the kernel's locks.
func (a *attempt) awaitUnused(ctx context.Context, b binding) error {
	live, err := a.Stage.find(ctx, b.at)
	if n, _ := a.Nodes.get(live); n.isLocal && n.at == b.at && live != a.n.Ino {
		return errInUse // a later change on this mount has had its events, which this one would contradict
	}
	mayHide := func() bool { return a.Stage.mayHide(b, live) }
	if err != nil || mayHide() {
		return err
	}
	patience := max(time.Until(a.n.Since.Add(useWait)), 2*quiet)
	if isFallingBehind := a.awaited == b.at && time.Since(a.n.Since) > useLagMax; isFallingBehind {
		return errInUse
	}
	a.awaited = b.at
	if !poll(ctx, patience, mayHide) {
		return errInUse
	}
	return nil
}

// evict removes the kernel's entry for a name, through a mknod that fails. A creation sends a LOOKUP even for a cached name.
// The Stage replies that the name is missing, and then refuses the MKNOD.
func (a *attempt) evict(ctx context.Context, b binding) {
	if a.care >= evicting && b.node != 0 {
		absent := binding{at: b.at, removed: b.removed}
		_ = a.perform(ctx, helper.Call{Op: helper.Create, Name: b.at.Name}, &script{bindings: []binding{absent}})
	}
}

// bringBack moves the kernel's entry of a replaced directory to the name at which a rename is to find it. The rename's own
// LOOKUP cannot do that:
//
//  1. The replay of an earlier change in that directory has found its name taken, and has shown it outside (wayTo).
//  2. A rename between two directories holds the kernel's rename lock during its LOOKUPs.
//  3. __d_unalias needs that lock to give the entry another parent, so the rename fails with ESTALE.
func (a *attempt) bringBack(ctx context.Context, b binding) {
	if n, _ := a.Nodes.get(b.node); n.isDir() && n.at != b.at {
		call := helper.Call{Op: helper.LookUp, NewName: b.at.Name}
		_ = a.perform(ctx, call, &script{bindings: []binding{b}}) // after an error, the rename fails too
	}
}

// errCameIntoUse says that a name was free for awaitUnused, but in use at the helper's LOOKUP. Unlike errInUse, it does not
// end the steps, because the next attempt can wait for the name.
var errCameIntoUse = stderrors.New("the name has just come into use")

func wasInUse(err error) bool {
	return stderrors.Is(err, errInUse) || stderrors.Is(err, errCameIntoUse)
}

// perform has the helper make a call. If the Stage has refused a request, it returns that reason in place of the errno.
func (a *attempt) perform(ctx context.Context, call helper.Call, s *script) error {
	for _, b := range s.bindings {
		if isReal(b.node) {
			_, _ = a.stat(ctx, b.node) // this waits for the lock while the helper holds none of the kernel's
		}
	}
	err := a.call(ctx, call, s)
	a.hidden = append(a.hidden, s.hiddenDirs...)
	switch {
	case err == nil || s.refusal == nil:
		return err
	case stderrors.Is(s.refusal, errInUse):
		return errCameIntoUse
	}
	return s.refusal
}
