package replay

import (
	"context"
	"strconv"

	"dfs/internal/base/feed"
	"dfs/internal/replay/helper"
)

const (
	// outsideName is the name of the phantom outside.
	outsideName = ".dfs-replay-outside"
	// depthMax ends a loop of parents, which concurrent moves can fake.
	depthMax = 4096
)

// reach makes the helper open the directory of a place. It returns the place, or one outside if no watch can be there.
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

// wayTo returns the names from the root to a directory. A removed directory still owes its watchers the events of its last
// entries. It is shown outside if its old name is taken or cannot be reached.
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

// bindDir chooses a directory's name. The directory stays where the kernel has it until its move or removal is replayed.
func (a *attempt) bindDir(ctx context.Context, dir uint64) (b binding, err error) {
	n, _ := a.Nodes.get(dir)
	b = binding{at: n.at, node: dir}
	mayStay := false
	if n.at.IsValid() {
		live, err := a.Stage.find(ctx, n.at)
		if err != nil || live == dir {
			return b, err
		}
		mayStay = live == 0 && a.care == direct
	}
	b.isGone = a.isGone(ctx, dir)
	switch {
	case mayStay && (b.isGone || a.isAboutToLeave(dir, n.at)):
	case b.isGone:
		b.at = feed.Place{}
	default:
		b.at, err = a.opt.Files.Locate(ctx, dir)
	}
	return b, err
}

func (a *attempt) isAboutToLeave(dir uint64, at feed.Place) bool {
	from, _ := a.opt.Notices.Leaves(dir)
	return from == at
}
