package standby

import (
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/newest"
	"dfs/blockstore/raftstore"
	"dfs/blockstore/standbydir"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/node/storage"
	"dfs/pool/slot"
	"dfs/wal"
)

const (
	// A standby has stopped after patienceMax without progress, or after the pool's heal-after if that is shorter.
	patienceMin, patienceMax = 10 * time.Second, time.Minute
)

// situation is all that a decision depends on, apart from the standbys themselves.
type situation struct {
	now      time.Time
	patience time.Duration

	hasPool     bool // also false until the node knows the members
	isLone      bool // this node is the only voter
	hasLeader   bool // a lone voter has then applied its whole log
	isRecovered bool // or marked as old
	isOld       bool
	isMirrored  bool // by the owner's word, unless the store lies on one drive
	timeline    slot.Timeline
	store       newest.Version
	storeBytes  uint64

	choice     choice
	choiceErr  error
	passphrase vault.Recipient
	disks      []poolDisk
}

// poolDisk is a disk of the node, as it is now.
type poolDisk struct {
	storage.DiskInfo
	freeBytes     uint64 // for the pool, with the erasable bytes
	withheldBytes uint64 // free too, but kept for a standby
	standbyBytes  uint64 // in use before that was measured
	roomBytes     uint64 // that a standby takes there
	logBytes      uint64 // the part of that for its log
	isSSD         bool
	isExposed     bool // it is less protected than the store, whose catalog has the keys of the disks
}

// observeStore leaves out the disks and the owner's choice.
func (m *Manager) observeStore() *situation {
	s, leadership := &situation{now: time.Now()}, m.opt.Replica.Leadership()
	voters := slices.DeleteFunc(m.opt.Replica.Members(), func(m raftstore.Member) bool { return !m.Voter })
	s.isLone = len(voters) == 1 && voters[0].Self
	s.hasLeader = leadership.Self || !s.isLone && leadership.Leader != ""
	m.opt.Replica.View(func(state *blockstore.State, applied uint64) {
		s.store = newest.Of(state, applied)
		tab := state.Pool()
		s.hasPool = tab.Copies > 0 && len(voters) > 0
		s.isRecovered, s.isOld, s.timeline = tab.Recovered, tab.StoreIsOld(), tab.Timeline
		s.isMirrored = slices.ContainsFunc(voters, func(m raftstore.Member) bool { return m.Self && string(m.ID) == tab.MirroredStore })
		s.patience = min(max(time.Duration(tab.HealAfterSeconds)*time.Second, patienceMin), patienceMax)
		s.storeBytes = state.Space().UsedBlocks * wal.BlockSize
	})
	return s
}

func (m *Manager) observe() *situation {
	infos := m.opt.Disks() // first: a disk is accepted only after it has had its say on the store's age
	s := m.observeStore()
	s.isMirrored = s.isMirrored && len(m.opt.StoreDrives()) != 1
	entry := choiceKind.Get(m.opt.Replica, "")
	s.choice, s.choiceErr = entry.Value, entry.Err
	s.passphrase = m.opt.Passphrase()
	for _, info := range infos {
		p := poolDisk{DiskInfo: info}
		if d := info.Disk; d != nil {
			room := d.Room()
			p.freeBytes = room.FreeBytes + min(info.ErasableBytes, room.UsedBytes)
			p.withheldBytes = room.WithheldBytes
			p.standbyBytes = room.StandbyBytes
			p.isSSD = d.IsSSD
			p.logBytes = standbydir.RoomBytes(0, d.SizeBytes())
			p.roomBytes = standbydir.RoomBytes(s.storeBytes, d.SizeBytes())
			p.isExposed = isExposed(d.Protection().State, m.protection)
		}
		s.disks = append(s.disks, p)
	}
	return s
}

// protectionOf takes the directory that has the store's files.
func protectionOf(data string) vault.State {
	if _, err := fscrypt.PolicyOf(data); err == nil {
		return vault.Unlocked
	}
	state, _ := vault.At(data).State() // the node has just opened it
	return state
}

func isExposed(disk, store vault.State) bool { return strength(disk) < strength(store) }

func strength(s vault.State) int {
	switch {
	case s.IsEncrypted():
		return 2
	case s == vault.Admitted:
		return 1
	}
	return 0
}

// disk returns the zero value for a disk that the node does not have.
func (s *situation) disk(id slot.DiskID) poolDisk {
	if i := slices.IndexFunc(s.disks, func(p poolDisk) bool { return p.ID == id }); i >= 0 {
		return s.disks[i]
	}
	return poolDisk{}
}

// hasStopped reports whether a standby is no longer expected to make progress.
func (s *situation) hasStopped(sb *standby) bool {
	return sb.state == behind || s.now.Sub(sb.progress.Moved) >= s.patience
}

// follows reports whether a standby, which may be nil, is whole and gets the log.
func (s *situation) follows(sb *standby) bool {
	return sb != nil && sb.state == following && !s.hasStopped(sb)
}

func (s *situation) hasCaughtUp(sb *standby) bool {
	return s.follows(sb) && (sb.progress.Lacks.IsZero() || s.now.Sub(sb.progress.Lacks) < caughtUpLag)
}

// provesOld reports whether a standby shows that the store has lost changes, so that the store must be marked as old.
// That needs an entry which the node's log lacks. It also counts after dfs node recover, which may have begun from an
// older standby or from a cut log.
//
// Once the owner has accepted the loss with dfs pool resume, the same standby must not mark the store again. Each mark
// and each recovery begins a timeline, whose number is the Unix time in seconds. So after a resume, a standby counts only
// if its last entry was not written before the present timeline began.
func (s *situation) provesOld(sb *standby) bool {
	return sb.state == ahead && !s.isOld && (s.isRecovered || sb.written.Unix() >= int64(s.timeline))
}
