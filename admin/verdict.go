package admin

import (
	"dfs/admin/internal/verdict"
	"dfs/admin/protection"
)

type (
	// Verdict sums up a cluster's availability.
	Verdict = verdict.Verdict
	// State is the condition of one node.
	State = verdict.State
	// Warning is one of a Status's Faults, Shortages or Warnings. It has a Kind for programs, and a Cause and a Next
	// step for people. Node and Subject say what it concerns, and Command is a shell line that makes room.
	Warning = verdict.Warning
	// WarningKind names a condition for programs.
	WarningKind = verdict.WarningKind
	// Protection says for one Risk whether the files are protected. It has a State, and a Fact or a Command.
	// docs/reference/status.md describes the fields.
	Protection = protection.Line
	// LeftOut has the Files, the Bytes and the Paths that a Protection does not cover, because backup jobs leave them out.
	LeftOut = protection.LeftOut
	// Risk names what a Protection is against.
	Risk = protection.Risk
	// ProtectionState is yes, no, unknown or unused.
	ProtectionState = protection.State
	// Space has SizeBytes, UsedBytes and AvailableBytes, as df shows them for the whole file system.
	Space = verdict.Space
	// Encryption has the Mode and the public Recovery key of an encrypted cluster, its Directories, its Notes and its
	// latest Unlocks. docs/reference/status.md describes the fields.
	Encryption = verdict.Encryption
	// Directory says whether a member's store or a pool disk is encrypted and locked, and what opens it.
	Directory = verdict.Directory
	// Unlock says which Node has got its secret, By which member, From which IP address, and at what Time.
	Unlock = verdict.Unlock
)

// The verdicts.
const (
	Healthy  = verdict.Healthy  // every member is up and votes, and all pooled data has its copies
	Degraded = verdict.Degraded // there is a leader, but a node, a link or the pool needs attention
	Down     = verdict.Down     // no leader replies
)

// The states of a member, and then the two of a node that is no member.
const (
	StateUp       = verdict.StateUp       // leads, or follows the leader closely
	StateBehind   = verdict.StateBehind   // replays its log, copies from another node, or lags by more than LagMax
	StateDetached = verdict.StateDetached // replies, but follows no current leader
	StateFailed   = verdict.StateFailed   // its replica has stopped on an error
	StateMoved    = verdict.StateMoved    // runs at another address than the recorded one
	StateLost     = verdict.StateLost     // a node with another data directory has its address
	StateSilent   = verdict.StateSilent   // does not reply
	StateLocked   = verdict.StateLocked   // runs, and waits for the key of its encrypted store

	StateOutside = verdict.StateOutside // waits to be added, was removed, or has no cluster yet
	StateClone   = verdict.StateClone   // runs on a copy of the data directory of a member that runs, too
)

// LagMax is the greatest lag, in log entries, of a member that counts as up.
const LagMax = verdict.LagMax

// The kinds of Status.Faults, Status.Shortages and Status.Warnings. docs/reference/status.md gives their conditions.
const (
	FaultNode        = verdict.FaultNode
	FaultNetwork     = verdict.FaultNetwork // a warning if it affects only the machine that asks
	FaultDisk        = verdict.FaultDisk
	FaultStoreDamage = verdict.FaultStoreDamage
	FaultLost        = verdict.FaultLost
	FaultOldLoss     = verdict.FaultOldLoss // of data that no current file uses
	FaultUnreachable = verdict.FaultUnreachable
	FaultCollector   = verdict.FaultCollector
	FaultRecovered   = verdict.FaultRecovered
	FaultOldStore    = verdict.FaultOldStore
	FaultCopies      = verdict.FaultCopies
	FaultPoolUnknown = verdict.FaultPoolUnknown

	ShortStore     = verdict.ShortStore
	ShortPool      = verdict.ShortPool
	ShortNodes     = verdict.ShortNodes
	ShortSnapshots = verdict.ShortSnapshots // its Subject is "store" or "pool"
	ShortDisk      = verdict.ShortDisk

	WarnUnerased     = verdict.WarnUnerased
	WarnSlowDisk     = verdict.WarnSlowDisk
	WarnSlowLink     = verdict.WarnSlowLink
	WarnScrub        = verdict.WarnScrub
	WarnFsck         = verdict.WarnFsck
	WarnReplicas     = verdict.WarnReplicas
	WarnAutoCheck    = verdict.WarnAutoCheck // its Subject is "fsck" or "compare", or "" for their record
	WarnLagging      = verdict.WarnLagging
	WarnFilling      = verdict.WarnFilling
	WarnCertificate  = verdict.WarnCertificate
	WarnSchedule     = verdict.WarnSchedule
	WarnBackup       = verdict.WarnBackup
	WarnPoolFilling  = verdict.WarnPoolFilling
	WarnPoolFull     = verdict.WarnPoolFull
	WarnDrain        = verdict.WarnDrain
	WarnRunningOut   = verdict.WarnRunningOut
	WarnNotify       = verdict.WarnNotify
	WarnSnapshots    = verdict.WarnSnapshots // its Subject is "store" or "pool"
	WarnOutage       = verdict.WarnOutage
	WarnZeroed       = verdict.WarnZeroed
	WarnNarrowing    = verdict.WarnNarrowing
	WarnWaitingDisks = verdict.WarnWaitingDisks
	WarnSharedDrive  = verdict.WarnSharedDrive
	WarnSwitch       = verdict.WarnSwitch
	WarnLoneStore    = verdict.WarnLoneStore
	WarnNoMirror     = verdict.WarnNoMirror
	WarnAccount      = verdict.WarnAccount      // its Subject is the name, or "" for the record of the uids
	WarnOpenHome     = verdict.WarnOpenHome     // its Subject is the path
	WarnHiddenFolder = verdict.WarnHiddenFolder // likewise
	WarnQuotaFilling = verdict.WarnQuotaFilling // its Subject is the inode number and the limit concerned
	WarnQuotaFull    = verdict.WarnQuotaFull    // likewise
	WarnJobFailed    = verdict.WarnJobFailed    // its Subject is the job's name
	WarnJobOverdue   = verdict.WarnJobOverdue   // likewise
	WarnJobDamage    = verdict.WarnJobDamage    // likewise
	WarnJobDrive     = verdict.WarnJobDrive     // likewise
	WarnJobFolder    = verdict.WarnJobFolder    // likewise
	WarnBackupFsck   = verdict.WarnBackupFsck
	WarnJobDoubt     = verdict.WarnJobDoubt    // likewise
	WarnUnencrypted  = verdict.WarnUnencrypted // its Subject is "store" or "pool"
	WarnWrap         = verdict.WarnWrap        // its Subject is a pool disk's id, or "" for the store
	WarnNoUnlocker   = verdict.WarnNoUnlocker
	WarnKeyChange    = verdict.WarnKeyChange // its Node is the member that the others wait for
	WarnKeyUpkeep    = verdict.WarnKeyUpkeep
	WarnNonMember    = verdict.WarnNonMember // its Subject is the id of a node that has not finished its join
	WarnBypassed     = verdict.WarnBypassed
	WarnRescued      = verdict.WarnRescued   // its Subject is the path of a user's directory in the rescue folder
	WarnRefused      = verdict.WarnRefused   // its Subject is the session's name
	WarnUnrescued    = verdict.WarnUnrescued // its Subject is the session's name

	WarnFailedCheck = verdict.WarnFailedCheck // its Node may be a host name, and its Subject is the check
)

// The kinds of Encryption.Notes.
const (
	NoteAdmitted   = verdict.NoteAdmitted
	NoteOneMember  = verdict.NoteOneMember
	NoteSlowCipher = verdict.NoteSlowCipher
	NoteBackup     = verdict.NoteBackup // its Subject is the job's name
)

// The values of Encryption.Mode.
const (
	ModePeers  = verdict.ModePeers  // two locked members unlock each other
	ModeManual = verdict.ModeManual // only an unlocked member unlocks another
)

// WarnUnguarded is never reported.
const WarnUnguarded WarningKind = "misses_old_store"
