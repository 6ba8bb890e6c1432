package wizard

import (
	"slices"
	"strings"

	"dfs/admin"
	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/parse"
	"dfs/internal/space"
	"dfs/node/standby"
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/wal"
)

// This file has what a plan says beside its steps.

// usablePercent of the disks' free space holds data or parity. The rest is margins, and the heads of slots.
const usablePercent = 95

// poolVolumes has one for each drive, and leaves out the disks that are not mounted.
func (w *wizard) poolVolumes() (volumes []*volume.Volume) {
	for _, dir := range w.poolDirs() {
		if v := w.volumeOf(dir); v != nil && !v.IsSystem && !slices.ContainsFunc(volumes, v.SharesDrive) {
			volumes = append(volumes, v)
		}
	}
	return volumes
}

// standby returns the disk that a lone box will choose for its first standby, or nil, and the room that it takes there.
func (w *wizard) standby() (_ *volume.Volume, roomBytes uint64) {
	var storeBytes uint64
	if w.cluster != nil {
		storeBytes = w.cluster.Leader.Space.UsedBlocks * wal.BlockSize
	}
	var disks []standby.Candidate
	volumes, store := w.poolVolumes(), w.volumeOf(w.storeDir())
	for _, v := range volumes {
		disks = append(disks, standby.Candidate{SizeBytes: v.SizeBytes, FreeBytes: space.PoolDiskOffer(v.SizeBytes, v.FreeBytes),
			IsSSD: v.Kind == volume.SSD, SharesStoreDrive: store != nil && store.SharesDrive(v), Protection: w.protectionOf(v.Point)})
	}
	if i, roomBytes := standby.Foresee(storeBytes, w.protectionOf(w.storeDir()), disks); i >= 0 {
		return volumes[i], roomBytes
	}
	return nil, 0
}

func (w *wizard) getsStandby() bool {
	v, _ := w.standby()
	return v != nil
}

// protectionOf says how a directory is protected after the plan.
func (w *wizard) protectionOf(dir string) vault.State {
	state, _ := vault.At(dir).State() // the node reports an error
	switch {
	case !w.isEncrypted() || state.IsEncrypted() || state == vault.Admitted:
		return state
	case vault.CheckSupport(fstab.MountPointOf(dir)) != nil:
		return vault.Admitted
	}
	return vault.Unlocked
}

// poolBytes estimates the size of a new pool across disks, now or after the other files have moved in.
func (w *wizard) poolBytes(hasMovedIn bool) uint64 {
	free := map[string]uint64{}
	standbyDisk, standbyBytes := w.standby()
	for _, v := range w.poolVolumes() {
		free[v.ID] = v.FreeBytes
		if hasMovedIn && hasOtherFiles(v) {
			free[v.ID] += v.UsedBytes
		}
		if v == standbyDisk {
			free[v.ID] -= standbyBytes
		}
	}
	usable, _ := placement.Scheme{Spare: 1, WidthMax: slot.WidthMax}.Fill(free)
	return usable / 100 * usablePercent
}

func (w *wizard) describeOutlook(p *plan) {
	store := w.volumeOf(w.storeDir())
	switch {
	case w.enablesPool() && w.isLoneBox():
		p.outlook = append(p.outlook, "The pool will hold about "+parse.SizeText(w.poolBytes(false))+". "+w.survivalText())
	case w.isFirstBox() && store != nil:
		p.outlook = append(p.outlook, "Without a pool, the store holds all files, up to about "+
			parse.SizeText(space.EstimateOffer(store.FreeBytes))+". "+w.survivalText())
	case w.enablesPool():
		p.outlook = append(p.outlook, "The pool will hold about as much as all boxes but the largest. Large files will "+
			"survive the loss of any one box or disk.")
	case w.config == nil && w.Token != nil && len(w.Token.Addrs) == 1:
		p.outlook = append(p.outlook, "If this is the second box, both must run from now on, until you add a third.")
	}
	isHidden := func(v *volume.Volume) bool { return v.Kind == volume.Unknown }
	if w.enablesPool() && w.isLoneBox() && slices.ContainsFunc(w.poolVolumes(), isHidden) {
		p.outlook = append(p.outlook, "Setup cannot see the drives below each pool disk. Make sure that no two share one.")
	}
	if w.config == nil && store != nil && (store.Kind == volume.HardDisk || store.Kind == volume.Card) {
		p.outlook = append(p.outlook, "The store is not on an SSD. That works, but small files and each fsync are slow.")
	}
}

// survivalText is for a lone box that gets its first pool, or stays without one.
func (w *wizard) survivalText() string {
	survived := []string{"a power cut", "the deletion of files that a snapshot has"}
	if w.enablesPool() {
		survived = append(survived, "one dead pool disk")
	}
	var storeLoss string
	switch targets := w.backupTargets(); {
	case w.enablesPool() && w.getsStandby():
		survived = append(survived, "the death of the store's disk")
	case len(targets) > 0:
		storeLoss = "If the store's disk dies, only the last backup remains. "
	default:
		storeLoss = "If the store's disk dies, your files are lost. "
	}
	return "The box will survive " + listOf(survived) + ". " + storeLoss + w.siteLossText()
}

func (w *wizard) siteLossText() string {
	jobs := slices.Clone(w.jobs())
	if job, isPlanned := w.newJob(); isPlanned {
		jobs = append(jobs, job)
	}
	switch i := slices.IndexFunc(jobs, admin.BackupJob.LeavesBox); {
	case i < 0:
		return "Fire or theft takes all your files, because no backup leaves the box."
	case jobs[i].KeyFile != "":
		return "After fire or theft, the last backup remains, if you have moved its key away from the box."
	case len(jobs[i].LeaveOut) > 0:
		return "After fire or theft, the last backup remains. It lacks the large files that its job leaves out."
	}
	return "After fire or theft, the last backup remains."
}

func listOf(items []string) string {
	last := len(items) - 1
	if last < 1 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}
