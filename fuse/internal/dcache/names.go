package dcache

import "time"

const (
	// namesMax and dirsMax bound the registry. Further names get the timeout 0, which needs no entry.
	namesMax = 1 << 20
	dirsMax  = 1 << 18

	// NameTimeoutMin is the timeout of a name in a directory that has just come into use. While no revoke comes, the timeout
	// grows to nameTimeoutMax. Both are short, because a revoke that cannot expire the names waits until they run out.
	NameTimeoutMin = 250 * time.Millisecond
	nameTimeoutMax = time.Second
	// A name in a stable directory is cached for as long as the directory has been unchanged, up to stableTimeoutMax. A
	// revoke does not wait for such a name to run out; see gate.go.
	stableTimeoutMax = 10 * time.Second

	// A revoked directory is shared with other mounts. Its names get the timeout 0 for sharedQuiet, so that the next revoke
	// takes microseconds. If the revoke had to wait, they do for stalledQuiet.
	sharedQuiet  = 2 * time.Second
	stalledQuiet = time.Minute

	// ArrivalSlack allows for the way of a reply to the kernel, which counts a timeout from the reply's arrival.
	ArrivalSlack = 50 * time.Millisecond

	// LossMemory is how long after the loss of a name a task may still act on it. The task may be waiting for a CPU between
	// using the cached name and sending its next request.
	LossMemory = 10 * time.Second
)

// Name is a directory entry.
type Name struct {
	Dir  uint64
	Name string
}

// deadline is a time in a third of the space, counted from Registry.born. The zero value is before all others.
type deadline time.Duration

func (r *Registry) deadlineAt(t time.Time) deadline { return deadline(t.Sub(r.born)) }
func (r *Registry) timeOf(d deadline) time.Time     { return r.born.Add(time.Duration(d)) }

// cachedName is an entry in the kernel's cache.
type cachedName struct {
	until deadline // when it runs out
	ino   uint64   // 0: the name is missing, or its inode is not known
}

// dirNames is the registry's record of one directory. Its deadlines do not include ArrivalSlack.
type dirNames struct {
	valid      map[string]cachedName // the names that the kernel may hold
	expiring   map[string]cachedName // the same for the names of a revoke that is under way
	validUntil time.Time             // when the last name that ever had a timeout runs out
	lastLookup time.Time             // the last LOOKUP reply that had a timeout
	usedSince  time.Time             // the start of the time without a revoke
	quietUntil time.Time             // until then, names get the timeout 0
	lastDrop   Mark
}

func (d *dirNames) extendQuiet(t time.Time) {
	if t.After(d.quietUntil) {
		d.quietUntil = t
	}
}

func (d *dirNames) extendValidity(t time.Time) {
	if t.After(d.validUntil) {
		d.validUntil = t
	}
}

// mayBeInUse reports whether a task may still act on a name that the kernel had cached.
func (d *dirNames) mayBeInUse(now time.Time) bool {
	return d.validUntil.Add(ArrivalSlack + LossMemory).After(now)
}

// DisableNames gives every name the timeout 0, for a kernel that cannot expire names. Call it before the first request.
func (r *Registry) DisableNames() { r.noNames = true }

// SetSharedQuiet changes how long a revoked directory's names get the timeout 0. Tests use it.
func (r *Registry) SetSharedQuiet(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sharedQuiet = d
}

// NameTimeout records a name for the reply to the request that began at mark, and returns its timeout, which is at most
// ttl. lookup says that the request is a LOOKUP. The timeout is 0 if the directory was dropped since mark, if it is
// shared, if the name is being renamed, or if the registry is full.
func (r *Registry) NameTimeout(mark Mark, dir uint64, name string, ttl time.Duration, lookup bool) time.Duration {
	if ttl <= 0 || r.noNames {
		return 0
	}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dropped[dir] > mark || len(r.moving) > 0 && r.moving[Name{dir, name}] > 0 {
		return 0
	}
	d := r.dirs[dir]
	if d == nil {
		if len(r.dirs) >= dirsMax {
			return 0
		}
		d = r.addDir(dir, now)
	}
	if now.Before(d.quietUntil) {
		return 0
	}
	ttl = min(ttl, max(NameTimeoutMin, min(nameTimeoutMax, now.Sub(d.usedSince)), min(r.stableMax, r.stableFor(dir, now))))
	old, known := d.valid[name]
	if !known {
		if r.count >= namesMax {
			return 0
		}
		r.count++
	}
	if until := now.Add(ttl); r.deadlineAt(until) > old.until { // an earlier reply may reach the kernel after this one
		d.valid[name] = cachedName{until: r.deadlineAt(until)}
		d.extendValidity(until)
	}
	if lookup {
		d.lastLookup = now
	}
	r.remember(reply{dir: dir, at: now})
	return ttl
}

func (r *Registry) addDir(dir uint64, usedSince time.Time) *dirNames {
	d := &dirNames{usedSince: usedSince, valid: map[string]cachedName{}, lastDrop: r.drops}
	r.dirs[dir] = d
	return d
}

// addCachedDirs adds to set every directory of which the kernel may hold names.
func (r *Registry) addCachedDirs(set map[uint64]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for dir, d := range r.dirs {
		if len(d.valid) > 0 {
			set[dir] = true
		}
	}
}

// Taken is the names of a directory that the kernel may still hold.
type Taken struct {
	Names      []string
	inodes     []uint64  // see lost.go
	until      time.Time // all have run out by then
	lastLookup time.Time
}

// Take is the first step of a revoke. It removes the names of dir from the registry and returns those that the kernel
// may still hold. Requests in flight now give the directory's names the timeout 0, and so do later ones for a while.
func (r *Registry) Take(dir uint64) Taken {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropLocked(dir)
	quietUntil := now.Add(r.sharedQuiet)
	d := r.dirs[dir]
	if d == nil {
		if len(r.dirs) < dirsMax {
			r.addDir(dir, quietUntil).quietUntil = quietUntil
		}
		return Taken{}
	}
	d.lastDrop = r.drops
	if d.mayBeInUse(now) {
		r.lastLoss = now
	}
	t := Taken{lastLookup: d.lastLookup}
	for name, entry := range d.valid {
		until := r.timeOf(entry.until).Add(ArrivalSlack)
		if entry.ino != 0 && len(r.lost) < namesMax {
			r.lost[entry.ino] = HeldName{Name{dir, name}, until}
			t.inodes = append(t.inodes, entry.ino)
		}
		if until.After(now) {
			t.Names = append(t.Names, name)
		}
		if until.After(t.until) {
			t.until = until
		}
	}
	r.count -= len(d.valid)
	d.expiring, d.valid = d.valid, map[string]cachedName{}
	d.extendQuiet(quietUntil)
	d.usedSince = d.quietUntil
	return t
}

// keep puts taken names back into the registry.
func (r *Registry) keep(dir uint64, t Taken) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range t.Names {
		r.extendDeadline(Name{dir, name}, r.deadlineAt(t.until))
	}
}

// expired records that the names taken from dir are no longer valid in the kernel.
func (r *Registry) expired(dir uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.dirs[dir]; d != nil {
		d.expiring = nil
	}
}

// stalled records that a revoke of dir had to wait for its names.
func (r *Registry) stalled(dir uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.dirs[dir]; d != nil {
		d.extendQuiet(time.Now().Add(stalledQuiet))
	}
}

// ChangedSince reports whether another mount may have changed dir since mark. For a directory that the registry does
// not have, any drop counts.
func (r *Registry) ChangedSince(dir uint64, mark Mark) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.dirs[dir]; d != nil {
		return d.lastDrop > mark
	}
	return r.drops > mark
}

// LostNamesAfter reports whether, after t, any directory has lost names that the kernel had cached.
func (r *Registry) LostNamesAfter(t time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastLoss.After(t)
}

// BeginMove records the start of a RENAME. When the reply arrives, the kernel moves its entry to the new name and keeps the
// entry's timeout. So the new name inherits the old name's deadline now; with exchange, each name inherits the other's.
// Until EndMove, both names get the timeout 0.
func (r *Registry) BeginMove(from, to Name, exchange bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moving[from]++
	r.moving[to]++
	if from.Dir != to.Dir {
		r.moves++
		r.changingLocked(to.Dir, time.Now())
	}
	fromDeadline, toDeadline := r.deadline(from), r.deadline(to)
	r.extendDeadline(to, fromDeadline)
	if exchange {
		r.extendDeadline(from, toDeadline)
	}
}

// BeginUncached gives two names the timeout 0 until EndMove, for a replay.
func (r *Registry) BeginUncached(a, b Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moving[a]++
	r.moving[b]++
}

// EndMove records that the RENAME has succeeded or failed.
func (r *Registry) EndMove(from, to Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range [2]Name{from, to} {
		if r.moving[n]--; r.moving[n] <= 0 {
			delete(r.moving, n)
		}
	}
}

func (r *Registry) deadline(n Name) deadline {
	d := r.dirs[n.Dir]
	if d == nil {
		return 0
	}
	return max(d.expiring[n.Name].until, d.valid[n.Name].until)
}

// extendDeadline may exceed the registry's bounds, since few renames are in flight at a time.
func (r *Registry) extendDeadline(n Name, until deadline) {
	if until == 0 {
		return
	}
	d := r.dirs[n.Dir]
	if d == nil {
		d = r.addDir(n.Dir, time.Now())
	}
	old, known := d.valid[n.Name]
	if !known {
		r.count++
	}
	if until > old.until {
		d.valid[n.Name] = cachedName{until, old.ino}
		d.extendValidity(r.timeOf(until))
	}
}

func (r *Registry) sweepNames(now time.Time) {
	ranOut := r.deadlineAt(now.Add(-ArrivalSlack))
	for dir, d := range r.dirs {
		for name, entry := range d.valid {
			if entry.until <= ranOut {
				delete(d.valid, name)
				if r.count--; len(d.valid) == 0 {
					d.valid = map[string]cachedName{} // a map keeps its memory
				}
			}
		}
		if d.quietUntil.After(now) {
			continue
		}
		d.expiring = nil
		if len(d.valid) == 0 && !d.mayBeInUse(now) {
			delete(r.dirs, dir)
		}
	}
}
