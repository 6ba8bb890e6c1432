package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/client/backupjob"
	"dfs/internal/client/checkrecord"
	"dfs/internal/net/linkcheck"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/encryptionpb"
	"dfs/internal/wire/sessionpb"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/watchpb"
	"dfs/pool/report"
)

// Verdict sums up a cluster's availability.
type Verdict string

// The verdicts.
const (
	Healthy  Verdict = "healthy"
	Degraded Verdict = "degraded"
	Down     Verdict = "down"
)

// Figures is all that is known about a cluster at one moment.
type Figures struct {
	Members  Nodes             // by id; the nodes at the client's addresses if no node knows a member list
	Others   Nodes             // that replied and are no members
	Leader   *raftstore.Status // the Details of one of the Members, or nil
	Commands Commands
	HostsErr error            // set if the name server knows none of the client's hosts
	Links    []linkcheck.Link // from this machine, and from the nodes that have reported theirs

	// The leader's reports. Each is nil if the cluster lacks the feature, or if the leader did not reply.
	Pool       *report.Pool
	Snapshots  *snapshotpb.OverviewResponse
	Holdings   *snapshotpb.Holdings // also nil unless NeedsHoldings
	Watch      *watchpb.OverviewResponse
	BackupJobs []backupjob.Job // see SetBackupJobs
	Quotas     []quota.Report
	Sessions   []lockstate.Session
	Rescued    []*sessionpb.RescuedDirectory

	Checks           *checkrecord.Record // from the leader, or nil
	ChecksUnreadable bool

	MemberStates  []*encryptionpb.MemberState // of the members that were asked, and have replied
	PoolNodes     []report.Node               // from the leader, also before the pool is enabled
	NewerDisk     string                      // likewise; see report.Safety
	ZeroedFiles   int                         // likewise
	ZeroedProblem string                      // likewise
	HasPoolReport bool                        // if not, an empty PoolNodes proves nothing

	KeysOnBox map[string]bool // by the job's name: its key file is still on its node, as far as this machine can see
}

// Judgement is the result of Judge. admin.Status documents its fields.
type Judgement struct {
	Verdict                     Verdict
	Cause, Next                 string
	FirstStep                   string // a short form of the first fault's Next, if that has alternatives
	Full, Critical              bool
	Survives                    *int
	Space                       *Space
	LimitedBy                   string
	Encryption                  *Encryption
	Faults, Shortages, Warnings []Warning
}

// Judge does not change f.
func Judge(f *Figures, now time.Time) Judgement {
	pool := poolOf(f)
	j := Judgement{Verdict: Down, LimitedBy: limitingNode(f.Members, f.Leader), Encryption: encryptionOf(f)}
	linkFaults, linkWarnings := networkOf(f).findings()
	var spaceWarnings []Warning
	if f.Leader == nil {
		j.Cause, j.Next = whyDown(f)
	} else {
		space := spaceOf(f)
		j.Space = space.df()
		j.Shortages = space.shortages()
		j.Full = len(j.Shortages) > 0
		damage := slices.Concat(oldStore(f), pool.damage(), storeDamage(f)) // later remedies assume the right store
		j.Critical = len(damage) > 0
		j.Faults = slices.Concat(damage, linkFaults, versionFaults(f), memberFaults(f))
		j.Faults = append(j.Faults, pool.faults(j.Faults, networkOf(f))...)
		j.Survives = survives(f)
		j.conclude(f, space)
		spaceWarnings = space.warnings(j.Shortages, j.Survives)
	}
	j.Warnings = slices.Concat(memberWarnings(f, j.Shortages, now), zeroedWarnings(f), pool.warnings(),
		spaceWarnings, quotaWarnings(f),
		snapshotWarnings(f, now), jobWarnings(f, now), notifyWarnings(f), accountWarnings(f), autoCheckWarnings(f),
		encryptionWarnings(f, j.Encryption), refusedWarnings(f),
		unrescuedWarnings(f), rescuedWarnings(f), failedCheckWarnings(f), linkWarnings,
		homeWarnings(f), standbyWarnings(f))
	return j
}

// conclude sets the verdict, the cause and the next step of a cluster that has a leader. The cause says what is
// wrong, and then what may still fail.
func (j *Judgement) conclude(f *Figures, space spaceView) {
	var causes []string
	for _, fault := range j.Faults {
		j.Next = cmp.Or(j.Next, fault.Next)
		causes = append(causes, poolOf(f).causeInVerdict(fault))
	}
	if j.Survives != nil {
		causes = append(causes, j.tolerance(f, space))
	}
	j.Verdict = Healthy
	switch {
	case len(j.Faults) > 0:
		j.Verdict, j.FirstStep = Degraded, firstStep(f, j.Faults[0])
	case len(f.Members) == 1 && report.ReliesOnDisks(f.Pool):
		causes = []string{"the only node is up", diskTolerance(f), storeExposure(f)}
	case len(f.Members) == 1 && poolOf(f).hasWholeStandby():
		causes = []string{"the only node is up", storeExposure(f)}
	case len(f.Members) == 1:
		causes = []string{"the only node is up; there is no second copy"}
	case len(f.Members) == 2:
		causes = slices.Insert(causes, 0, "only two nodes vote, and both are up")
	default:
		causes = slices.Insert(causes, 0, fmt.Sprintf("all %d nodes are up", len(f.Members)+poolOf(f).storageNodes()))
	}
	for i, short := range j.Shortages {
		j.Next = cmp.Or(j.Next, short.Next)
		causes = slices.Insert(causes, i, short.Cause)
	}
	if waiting := f.Others.In(StateOutside); len(f.Members) == 2 && len(waiting) > 0 {
		j.Next = cmp.Or(j.Next, f.Commands.memberLine("node add", waiting[0].ID, waiting[0].Address))
	}
	j.Cause = strings.Join(causes, "; ")
}

// survives returns how many more nodes or disks may fail, or nil if the pool's disks are not known yet.
func survives(f *Figures) *int {
	spare := spareVoters(f)
	switch pool := poolOf(f); {
	case pool.isKnown():
		spare = min(spare, pool.Safety.Survives)
	case pool.isActive:
		return nil
	}
	return new(max(spare, 0))
}

// tolerance puts Survives into words.
func (j *Judgement) tolerance(f *Figures, space spaceView) string {
	lastCopy := f.Pool != nil && f.Pool.Safety.Survives <= 0
	switch spare := spareVoters(f); {
	case spare < 0:
		return "fewer than a majority of the voters are up, so the file system may stall"
	case lastCopy && report.ReliesOnDisks(f.Pool):
		return diskTolerance(f)
	case spare == 0 && lastCopy:
		return "one more failure can stop the file system or lose data"
	case lastCopy:
		return "one more failure can lose data"
	case spare == 0:
		return "one more failure stops the file system"
	}
	text := fmt.Sprintf("%d more may fail", *j.Survives)
	if left, scarce := space.outageRoom(j.Survives); scarce && !j.Full {
		text += ", but then only " + blocksText(left) + " of large files can be written"
	}
	return text
}

// Summary is the verdict, its cause and the next step on one line.
func (j Judgement) Summary() string {
	line := string(j.Verdict)
	switch {
	case j.Full && j.Verdict == Healthy:
		line += " but full"
	case j.Full:
		line += " and full"
	}
	if j.Critical {
		line += ": CRITICAL"
	}
	line += ": " + j.Cause
	if j.Next != "" {
		line += ". Next: " + j.Next
	}
	return line
}
