package replay

import (
	"context"
	"strconv"

	"dfs/fuse/replay/helper"
	"dfs/internal/vocab/feed"
)

const (
	// outsideName is the name of the phantom outside.
	outsideName = ".dfs-replay-outside"
	// depthMax ends a loop of parents, which concurrent moves can fake.
	depthMax = 4096
)

// reach makes the helper open the directory of a place, as its first or second one (slot 0 or 1). It returns the place,
// or outsidePlace if no watch can be there.
func (a *attempt) reach(ctx context.Context, slot int, at feed.Place) (feed.Place, error) {
	if a.Nodes.knows(at.Dir, a.n.Ino, a.n.Victim) {
		if isReached, err := a.enter(ctx, slot, at.Dir); err != nil || isReached {
			return at, err
		}
	}
	_, err := a.enter(ctx, slot, outside)
	return outsidePlace, err
}

// enter makes the helper open a directory, unless that lies beyond the mount's root or is gone without a trace.
func (a *attempt) enter(ctx context.Context, slot int, dir uint64) (isReached bool, err error) {
	if a.entered[slot] == dir {
		return true, nil
	}
	way, isReached, err := a.wayTo(ctx, dir, 0)
	if err != nil || !isReached {
		return false, err
	}
	call := helper.Call{Op: helper.Enter, Slot: slot, Node: dir}
	for _, b := range way {
		call.Path = append(call.Path, b.at.Name)
	}
	a.entered[slot] = 0
	if err := a.perform(ctx, call, &script{bindings: way}); err != nil {
		return false, err
	}
	a.entered[slot] = dir
	return true, nil
}

// wayTo returns the names from the root to a directory. The watchers of a removed directory must still get the events of
// its last entries. So it is shown below the phantom outside if it cannot be shown under its old name.
func (a *attempt) wayTo(ctx context.Context, dir uint64, depth int) (way []binding, isReached bool, err error) {
	toOutside := binding{at: feed.Place{Dir: root, Name: outsideName}, node: outside}
	switch {
	case dir == root:
		return nil, true, nil
	case dir == outside:
		return []binding{toOutside}, true, nil
	case depth > depthMax:
		return nil, false, errChanged
	}
	last, err := a.bindDir(ctx, dir)
	if err == nil && last.at.IsValid() {
		way, isReached, err = a.wayTo(ctx, last.at.Dir, depth+1)
	}
	if err == nil && !isReached && last.isGone {
		last.at = feed.Place{Dir: outside, Name: strconv.FormatUint(dir, 10)}
		return []binding{toOutside, last}, true, nil
	}
	return append(way, last), isReached, err
}

// bindDir chooses a directory's name. It prefers the name that the kernel knows, also if another mount has moved or removed
// the directory since. The replay of a move raises IN_MOVE_SELF only if it finds the directory under its old name.
func (a *attempt) bindDir(ctx context.Context, dir uint64) (b binding, err error) {
	n, _ := a.Nodes.get(dir)
	b = binding{at: n.at, node: dir}
	isNameFree := false
	if n.at.IsValid() {
		live, err := a.Stage.find(ctx, n.at)
		if err != nil || live == dir {
			return b, err
		}
		isNameFree = live == 0
	}
	b.isGone = a.isGone(ctx, dir)
	switch {
	case a.care == plain && a.mayStay(b, isNameFree):
	case b.isGone:
		b.at = feed.Place{}
	default:
		b.at, err = a.opt.Files.Locate(ctx, dir)
	}
	return b, err
}

// mayStay reports whether a directory may be shown under a name that it has lost.
//
// While the kernel has that entry, the move need not be in the queue: the file system can show a move before its notice
// arrives. But an event about the directory itself carries the name, and so needs a name that is still to be given up.
func (a *attempt) mayStay(b binding, isNameFree bool) bool {
	from, isQueued := a.opt.Notices.Leaves(b.node)
	isAboutToLeave := b.isGone || isQueued && from == b.at
	if hasEntry := a.Nodes.entryAt(b.at) == b.node; hasEntry {
		return b.node != a.n.Ino || isAboutToLeave
	}
	return isNameFree && isAboutToLeave
}
