package space

// CapacityReview has the figures from which the leader sets the store's capacity.
type CapacityReview struct {
	Store     Store
	Offer     uint64 // the least Division.Capacity of the members, or 0 if the leader cannot measure
	AllOffers bool   // every member has made one. Otherwise the capacity does not rise
	Bound     uint64 // --capacity, or 0
	Granted   uint64 // what was used or reserved when the capacity last fell
	Snapshots bool   // some exist
	Exhausted bool   // the leader's own disk has lost half of Division.RemovalBytes
}

// Next returns the capacity to set.
func (r CapacityReview) Next() uint64 {
	s := r.Store
	if r.Bound != 0 && r.Snapshots { // a --capacity below the use must not take the overdraft away
		r.Bound = max(r.Bound, s.overdraftBase())
	}
	next := r.followOffer()
	if r.Exhausted { // this ends the overdraft, so that the log still has room for the removal of a snapshot
		return max(1, min(next, less(s.Used, Overdraft(s.Used))))
	}
	return next
}

// overdraftBase returns the capacity from which the overdraft counts. Use of the overdraft does not raise it, or it would
// have no end. A store that is beyond its overdraft has had a higher capacity before.
func (s Store) overdraftBase() uint64 {
	if s.Used > s.Capacity+Overdraft(s.Capacity) {
		return s.Used
	}
	return min(s.Used, s.Capacity)
}

// followOffer ignores the noise of a disk's free space, because each change is a log entry. A full disk lowers the
// capacity only to the granted use, so that the overdraft still lets removals through.
func (r CapacityReview) followOffer() uint64 {
	now := r.Store.Capacity
	exceedsBound := r.Bound != 0 && (now == 0 || now > r.Bound)
	granted := min(r.Store.Used, max(now, r.Granted))
	want := max(r.Offer, granted)
	roomNow, roomThen := less(now, granted), want-granted
	reachesBound := r.Bound != 0 && want >= r.Bound
	switch {
	case exceedsBound && (r.Offer == 0 || reachesBound):
		return r.Bound
	case r.Offer == 0:
		return now
	case reachesBound && r.AllOffers:
		return r.Bound
	case reachesBound:
		return now
	case exceedsBound, roomThen <= roomNow/2:
		return want
	case want > now && !r.AllOffers:
		return now
	case roomThen/2 >= roomNow, !negligible(max(want, now)-min(want, now), now):
		return want
	}
	return now
}

// CurrentOffer corrects the offer of a member that lags. Beside a pool disk, an offer follows the use that the member
// knows of. An offer below the real use would make the cluster full, although that member's disk has room.
func (s Store) CurrentOffer(offer, offerMax uint64) uint64 {
	if offer > s.Used {
		return offer
	}
	return max(offer, min(offerMax, s.Capacity))
}

// Grown returns the store with the capacity that it will reach beside pool disks, given the least offer and the least
// Division.CapacityMax. Status would otherwise warn of a store that is about to grow; see storePart.
func (s Store) Grown(offer, offerMax uint64) Store {
	if followsDisks := s.Capacity >= offer/10*9; followsDisks && !s.Pressure() {
		s.Capacity += less(offerMax, offer) / 2
	}
	return s
}

// OneDiskLimits reports whether status should name the member with the least offer. Offers within a tenth count as equal.
// A capacity far below the least offer comes from --capacity or from a silent member.
func OneDiskLimits(capacity, least, most uint64) bool {
	return least < most/10*9 && capacity >= least/4*3
}

// EstimateOffer returns the bytes that a new member with default limits offers from a disk of its own. It is for messages.
func EstimateOffer(freeBytes uint64) uint64 {
	return uint64(FileSystem{LogMax: defaultLogMax, Free: int64(freeBytes)}.Divide().Capacity)
}
