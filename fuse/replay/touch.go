package replay

import (
	"cmp"
	"context"

	"dfs/fuse/replay/helper"
	"dfs/internal/vocab/feed"
)

// The events about an inode, which change no name.

// touchName raises an event about the file that the notice names.
func (a *attempt) touchName(ctx context.Context, op helper.Op, at feed.Place) error {
	live, err := a.Stage.find(ctx, at)
	if isReplaced := live != 0 && live != a.n.Ino; err != nil || isReplaced {
		return err // the event would be taken for the new file's, which may be incomplete
	}
	if n, _ := a.Nodes.get(live); op == helper.CloseWrite && n.writers > 0 {
		return nil // a program on this mount is writing the file, and its close raises the event
	}
	b := binding{at: at, node: a.n.Ino, subject: a.n.Ino}
	if !a.touchesRealNode(ctx, op, at, live) {
		b.node = a.phantom()
		if err := a.awaitUnused(ctx, b); err != nil {
			return err
		}
	}
	return a.touch(ctx, op, b, live)
}

// touchesRealNode prefers a phantom for a file that nobody here has looked at, which leaves the lock with the writer. A
// close needs the real node: a watcher's stat would remove a phantom's entry, and IN_EXCL_UNLINK then drops the event.
func (a *attempt) touchesRealNode(ctx context.Context, op helper.Op, at feed.Place, live uint64) bool {
	switch {
	case a.care >= phantomsOnly:
		return false
	case live == 0 && a.n.IsDir():
		return a.Nodes.entryAt(at) == a.n.Ino
	case op == helper.CloseWrite:
		return (live != 0 || a.Nodes.knows(a.n.Ino)) && !a.isProgram(ctx)
	}
	return a.Nodes.knows(a.n.Ino)
}

// isProgram reports whether the file can be run. That would fail with ETXTBSY while the helper has it open for writing.
func (a *attempt) isProgram(ctx context.Context) bool {
	attr, _ := a.stat(ctx, a.n.Ino) // after an error it is gone, or the call fails too
	return attr.Mode&0o111 != 0
}

func (a *attempt) touch(ctx context.Context, op helper.Op, b binding, live uint64) error {
	if b.node != live && b.node != a.Nodes.entryAt(b.at) {
		a.evict(ctx, b)
	}
	return a.perform(ctx, helper.Call{Op: op, Name: b.at.Name, Node: b.node}, &script{op: op, bindings: []binding{b}, node: b.node})
}

// touchDir raises an event about the notice's directory, wherever that is.
func (a *attempt) touchDir(ctx context.Context, op helper.Op) error {
	if isReached, err := a.enter(ctx, 0, a.n.Ino); err != nil || !isReached {
		return err
	}
	_, _ = a.stat(ctx, a.n.Ino) // as in perform
	return a.perform(ctx, helper.Call{Op: op, Node: a.n.Ino}, &script{op: op, node: a.n.Ino})
}

// raiseAttrib raises its event through the entry that the kernel has, if that is in use.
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
	b := binding{at: at, node: a.Nodes.entryAt(at)}
	if n, _ := a.Nodes.get(a.n.Ino); b.node == 0 && n.hasOtherNames {
		b.node = a.n.Ino
	}
	if isKept := a.Nodes.isInUse(at, b.node) && a.Stage.mayHide(b, live); !isKept {
		b.node = cmp.Or(live, a.phantom())
	}
	return a.touch(ctx, helper.Attrib, b, live)
}
