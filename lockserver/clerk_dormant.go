package lockserver

// activeMax is how many held locks keep a full clerkLock. The others become dormant.
const activeMax = 4096

// dormantLocks stores the held locks that were not used for long. An entry takes about a sixth of the memory of a
// clerkLock, and has no pointer for the garbage collector to follow.
type dormantLocks struct {
	locks    map[LockID]dormantLock
	order    []LockID // oldest first; an element is stale unless its lock has the matching position
	first    uint32   // the position of order[0]
	minIndex uint64   // the greatest of all that were ever stored

	areClaimed bool // all are in claims that are not accepted yet, so no other lock may become dormant
}

type dormantLock struct {
	number    uint64
	position  uint32
	mode      Mode
	elsewhere bool
}

func (d *dormantLocks) add(l *clerkLock) {
	if d.locks == nil {
		d.locks = map[LockID]dormantLock{}
	}
	if len(d.order) > 2*len(d.locks)+activeMax {
		d.compact()
	}
	d.locks[l.id] = dormantLock{l.number, d.first + uint32(len(d.order)), l.mode, l.elsewhere}
	d.order = append(d.order, l.id)
	d.minIndex = max(d.minIndex, l.minIndex)
}

func (d *dormantLocks) current(i int) bool {
	l, ok := d.locks[d.order[i]]
	return ok && l.position == d.first+uint32(i)
}

// compact removes the stale elements of order.
func (d *dormantLocks) compact() {
	kept := make([]LockID, 0, len(d.locks))
	for i, id := range d.order {
		if d.current(i) {
			l := d.locks[id]
			l.position = d.first + uint32(len(kept))
			d.locks[id] = l
			kept = append(kept, id)
		}
	}
	d.order = kept
}

// oldest returns the lock that has been dormant for longest.
func (d *dormantLocks) oldest() (id LockID, ok bool) {
	for ; len(d.order) > 0; d.order, d.first = d.order[1:], d.first+1 {
		if d.current(0) {
			return d.order[0], true
		}
	}
	return 0, false
}

// claim yields each lock with its mode. Waking them all would take most of a mount's time after an election.
func (d *dormantLocks) claim(yield func(LockID, Mode) bool) {
	d.areClaimed = true
	for id, l := range d.locks {
		if !yield(id, l.mode) {
			return
		}
	}
}

func (d *dormantLocks) renumber(id LockID, number uint64) {
	if l, isDormant := d.locks[id]; isDormant {
		l.number = number
		d.locks[id] = l
	}
}

// find returns the entry of id, or nil. It wakes a dormant lock, and may make other idle locks dormant.
func (t *clerkTable) find(id LockID) *clerkLock {
	if l := t.locks[id]; l != nil {
		return l
	}
	if _, ok := t.dormant.locks[id]; !ok {
		return nil
	}
	t.trim()
	return t.wake(id)
}

func (t *clerkTable) wake(id LockID) *clerkLock {
	d := t.dormant.locks[id]
	delete(t.dormant.locks, id)
	l := &clerkLock{id: id, mode: d.mode, number: d.number, elsewhere: d.elsewhere, minIndex: t.dormant.minIndex}
	if t.dormant.areClaimed {
		l.claimed = l.mode
	}
	l.age = t.held.PushBack(l)
	t.locks[id] = l
	return l
}

// wakeAll gives every lock its full entry, for code that goes through all of them.
func (t *clerkTable) wakeAll() {
	for id, ok := t.dormant.oldest(); ok; id, ok = t.dormant.oldest() {
		t.wake(id)
	}
}

// trim makes a few idle locks dormant if too many are active.
func (t *clerkTable) trim() {
	if t.keepAwake || t.dormant.areClaimed {
		return
	}
	for looks := 0; t.held.Len() > activeMax && looks < idleLooks; looks++ {
		l := t.nextIdle()
		if l == nil || l.id.Fixed() || l.asked != None || l.untold || l.relIndex != 0 {
			continue
		}
		t.held.Remove(l.age)
		delete(t.locks, l.id)
		t.dormant.add(l)
		t.gone = max(t.gone, l.id) // OwnInodes does not see dormant locks
	}
}

// idleLooks bounds the entries that one search for idle locks examines.
const idleLooks = 16

// nextIdle advances the clock hand over the active locks by one. It returns that lock if it has been idle for a round.
func (t *clerkTable) nextIdle() *clerkLock {
	e := t.held.Front()
	t.held.MoveToBack(e)
	l := e.Value.(*clerkLock)
	if l.used || l.inUse() {
		l.used = false
		return nil
	}
	return l
}
