package replay

import (
	"cmp"
	"context"
	stderrors "errors"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/feed"
	"dfs/internal/replay/helper"
)

// useWait is how long after its arrival a notice waits for a name that is in use.
const useWait = 300 * time.Millisecond

// caution rises with each failed attempt.
type caution uint8

const (
	direct       caution = iota
	evicting             // first removes the kernel's cached entry, for which the kernel would send no LOOKUP
	phantomsOnly         // stages no real node under a name that it does not have
	attribOnly           // raises IN_ATTRIB for the names
)

// attempt is one try to raise the events of a notice.
type attempt struct {
	*Replayer
	n      feed.Queued
	care   caution
	hidden []uint64 // directories that have lost their entry
}

func (a *attempt) run(ctx context.Context) error {
	if err := a.ensureHelper(ctx); err != nil {
		return err
	}
	defer a.restoreHidden(ctx)
	err := errInUse
	if a.care < attribOnly {
		err = a.raiseExact(ctx)
	}
	if !stderrors.Is(err, errInUse) {
		return err
	}
	if a.n.Kind == feed.Move {
		return cmp.Or(a.raiseAttrib(ctx, a.n.At), a.raiseAttrib(ctx, a.n.To))
	}
	return a.raiseAttrib(ctx, a.n.At)
}

// restoreHidden gives directories their old entries back, which d_splice_alias does at any LOOKUP.
func (a *attempt) restoreHidden(ctx context.Context) {
	for _, dir := range a.hidden {
		a.leave(ctx)
		_, _ = a.enter(ctx, 0, dir) // else the next task that looks does it
	}
}

func (a *attempt) raiseExact(ctx context.Context) error {
	if a.n.Kind == feed.Move {
		return a.move(ctx)
	}
	op := opOf(&a.n.Notice)
	if isWithoutParent := a.n.At.Dir == 0 || a.n.Ino == root; isWithoutParent && !a.n.Kind.ChangesName() {
		return a.touchDir(ctx, op)
	}
	at, err := a.reach(ctx, 0, a.n.At)
	switch {
	case err != nil:
		return err
	case a.n.Kind == feed.Create:
		return a.change(ctx, op, binding{at: at})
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

// bindGone binds a name to a node that is gone, so that the node's own watchers get IN_DELETE_SELF. The kernel would take
// any other node for dead from then on, so that gets the substitute.
func (a *attempt) bindGone(ctx context.Context, at feed.Place, id, substitute uint64) binding {
	if a.care < phantomsOnly && a.isGone(ctx, id) {
		return binding{at: at, node: id, isGone: true}
	}
	return binding{at: at, node: substitute}
}

// isGone reports whether the kernel has a node that has lost its last name, and that can be staged.
func (a *attempt) isGone(ctx context.Context, id uint64) bool {
	if n, _ := a.Nodes.get(id); id == root || !n.canBeStagedWhenGone() {
		return false
	}
	attr, unpin, err := a.opt.Files.Pin(ctx, id)
	if err != nil {
		return errors.Is(err, errors.KindStale)
	}
	unpin()
	return attr.Nlink == 0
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
	hasLeft := live != a.n.Ino && a.Nodes.isOnlyAt(a.n.Ino, from)
	if hasLeft && to.Dir != outside && a.care < phantomsOnly {
		source.node = a.n.Ino
	}
	target := a.bindGone(ctx, to, a.n.Victim, 0)
	target.from = from
	return a.change(ctx, helper.Rename, source, target)
}

// change raises the event of a creation, a removal or a rename.
func (a *attempt) change(ctx context.Context, op helper.Op, names ...binding) error {
	for _, b := range names {
		if err := a.awaitUnused(ctx, b); err != nil {
			return err
		}
	}
	a.evict(ctx, names[0])
	if a.n.IsDir() && op != helper.Rmdir {
		a.newDirs.expect(a.n.Ino, a.n.Since)
	}
	call := helper.Call{Op: op, Name: names[0].at.Name, NewName: names[len(names)-1].at.Name}
	return a.perform(ctx, call, &script{op: op, bindings: names, node: a.phantom()})
}

// awaitUnused returns errInUse if a name cannot be hidden soon. The Stage decides again, under the kernel's locks.
func (a *attempt) awaitUnused(ctx context.Context, b binding) error {
	live, err := a.Stage.find(ctx, b.at)
	patience := max(time.Until(a.n.Since.Add(useWait)), 2*quiet)
	if err == nil && !poll(ctx, patience, func() bool { return a.Stage.mayHide(b, live) }) {
		return errInUse
	}
	return err
}

// evict removes the kernel's entry for a name. A creation never trusts the cache, and the Stage refuses its second step.
func (a *attempt) evict(ctx context.Context, b binding) {
	if a.care >= evicting && b.node != 0 {
		_ = a.perform(ctx, helper.Call{Op: helper.Create, Name: b.at.Name}, &script{bindings: []binding{{at: b.at}}})
	}
}

// touchName raises an event about the file that the notice names.
func (a *attempt) touchName(ctx context.Context, op helper.Op, at feed.Place) error {
	live, err := a.Stage.find(ctx, at)
	if isReplaced := live != 0 && live != a.n.Ino; err != nil || isReplaced {
		return err // the event would be taken for the new file's, which may be incomplete
	}
	b := binding{at: at, node: a.n.Ino}
	if !a.touchesRealNode(ctx, op, live) {
		b.node = a.phantom()
		if err := a.awaitUnused(ctx, b); err != nil {
			return err
		}
	}
	return a.touch(ctx, op, b, live)
}

func (a *attempt) touchesRealNode(ctx context.Context, op helper.Op, live uint64) bool {
	switch {
	case !a.Nodes.knows(a.n.Ino) || a.care >= phantomsOnly:
		return false
	case a.n.IsDir():
		return live != 0
	case op != helper.CloseWrite:
		return true
	}
	attr, unpin, err := a.opt.Files.Pin(ctx, a.n.Ino)
	if err != nil {
		return true // it is gone, or the call fails too
	}
	unpin()
	return attr.Mode&0o111 == 0 // while the helper has a program open for writing, execve fails with ETXTBSY
}

func (a *attempt) touch(ctx context.Context, op helper.Op, b binding, live uint64) error {
	if b.node != live {
		a.evict(ctx, b)
	}
	return a.perform(ctx, helper.Call{Op: op, Name: b.at.Name, Node: b.node}, &script{op: op, bindings: []binding{b}, node: b.node})
}

// touchDir raises an event about the notice's directory, wherever that is.
func (a *attempt) touchDir(ctx context.Context, op helper.Op) error {
	if isReached, err := a.enter(ctx, 0, a.n.Ino); err != nil || !isReached {
		return err
	}
	return a.perform(ctx, helper.Call{Op: op, Node: a.n.Ino}, &script{op: op, node: a.n.Ino})
}

// raiseAttrib raises the one event that hides nothing.
func (a *attempt) raiseAttrib(ctx context.Context, at feed.Place) error {
	if at.Dir == 0 {
		return a.touchDir(ctx, helper.Attrib)
	}
	at, err := a.reach(ctx, 0, at)
	if err != nil || at.Dir == outside {
		return err
	}
	live, err := a.Stage.find(ctx, at)
	if err != nil {
		return err
	}
	return a.touch(ctx, helper.Attrib, binding{at: at, node: cmp.Or(live, a.phantom())}, live)
}

// perform returns why the Stage has refused a call, in place of the errno. The reason is only text: a name that came into
// use at the last moment deserves another exact attempt.
func (a *attempt) perform(ctx context.Context, call helper.Call, s *script) error {
	err := a.call(ctx, call, s)
	a.hidden = append(a.hidden, s.hiddenDirs...)
	if err != nil && s.refusal != nil {
		return stderrors.New(s.refusal.Error())
	}
	return err
}
