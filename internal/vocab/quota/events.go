package quota

import (
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
)

// Events is a record's section for quotas. The record supplies magic, version and checksum. Each event is five
// uvarints: kind, id, other, and the blocks and files in zigzag form.
type Events []byte

// The kinds of event. They are stored.
const (
	eventCharge   = iota + 1 // tree id grows by the amount
	eventSpend               // the writer's allowance for Account{id, other} shrinks by the amount
	eventRelease             // the writer's allowances end
	eventLimit               // tree id lies within other, and the amount is its limit
	eventWalk                // the entries of directory id await the tree other
	eventWalkDone            // the entries of directory id await nothing
	eventReset               // the ledger becomes empty
)

type event struct {
	kind, id, other uint64
	Amount
}

func (e *Events) add(kind, id, other uint64, a Amount) {
	*e = appendAmount(fields.Append(*e, kind, id, other), a)
}

func readEvent(r *fields.Reader) event {
	e := event{r.UpTo(eventReset), r.Uint(), r.Uint(), readAmount(r)}
	global := e.kind == eventRelease || e.kind == eventReset
	r.Bad = r.Bad || e.kind == 0 || global != (e.id == 0) || e.kind != eventCharge && !e.Valid()
	return e
}

// Charge adds a to the use of a tree.
func (e *Events) Charge(tree uint64, a Amount) {
	if tree != 0 && !a.IsZero() {
		e.add(eventCharge, tree, 0, a)
	}
}

// Spend uses up a part of the writer's allowance.
func (e *Events) Spend(c Claim) { e.add(eventSpend, c.Tree, c.From, c.Amount) }

// Release ends all allowances of the writer.
func (e *Events) Release() { e.add(eventRelease, 0, 0, Amount{}) }

// Reset empties the ledger.
func (e *Events) Reset() { e.add(eventReset, 0, 0, Amount{}) }

// Declare states the limit and the walk of a directory.
func (e *Events) Declare(ino uint64, l Label) {
	e.add(eventLimit, ino, l.Within, l.Limit)
	if l.Walk != 0 {
		e.add(eventWalk, ino, l.Tree(ino), Amount{})
	} else {
		e.add(eventWalkDone, ino, 0, Amount{})
	}
}

// Redeclare is Declare for a ledger that may lack the directory's tree. The ledger ignores an unknown tree without a
// limit, even if other trees lie within it. So the tree enters with a limit, which the next event removes.
func (e *Events) Redeclare(ino uint64, l Label) {
	e.add(eventLimit, ino, l.Within, Amount{Files: LimitMax})
	e.Declare(ino, l)
}

// Inode is an inode's part in the ledger. An absent inode is the zero value.
type Inode struct {
	Label
	Use Amount
}

// Change adds the events for one inode's change. The old tree is relieved last. Otherwise a tree without a limit could
// seem empty in between, and the ledger would forget what lies around it.
func (e *Events) Change(ino uint64, old, now Inode) {
	from, to := old.Tree(ino), now.Tree(ino)
	if from == to {
		e.Charge(to, now.Use.Minus(old.Use))
	} else {
		e.Charge(to, now.Use)
	}
	if old.Label != now.Label && (old.Walk|now.Walk != 0 || !old.Limit.IsZero() || !now.Limit.IsZero()) {
		if now.Use.IsZero() {
			now.Within = old.Within // open files may outlive the top of their tree
		}
		e.Declare(ino, now.Label)
	}
	if from != to {
		e.Charge(from, Amount{}.Minus(old.Use))
	}
}

// Validate refuses events that do not decode (KindInvalid).
func (e Events) Validate() error {
	r := fields.Reader{Rest: e}
	for r.More() {
		readEvent(&r)
	}
	if r.Bad {
		return errors.New(errors.KindInvalid, "a record's quota events are malformed; this is a defect of the writer")
	}
	return nil
}
