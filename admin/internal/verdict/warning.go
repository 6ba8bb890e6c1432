package verdict

// Warning is a fault, a shortage or a warning, with its next step.
type Warning struct {
	Kind  WarningKind `json:"kind"`
	Node  string      `json:"node,omitempty"` // of a slow link: the sender
	Cause string      `json:"cause"`          // for people, with the figure
	Next  string      `json:"next"`           // what to do about it
	// Subject tells apart the conditions of one kind on one node, such as two disks. Notifications take a condition
	// with the same Kind, Node and Subject for the same problem.
	Subject string `json:"subject,omitempty"`
	// Command is the shell line at the end of Next, if that makes room and has nothing to fill in.
	Command string `json:"command,omitempty"`
}

// WarningKind names a condition for programs.
type WarningKind string

// The kinds of faults, shortages, warnings and notes. docs/reference/status.md gives the condition of each.
const (
	FaultNode        WarningKind = "node"
	FaultNetwork     WarningKind = "network"
	FaultDisk        WarningKind = "disk"
	FaultStoreDamage WarningKind = "store_damage"
	FaultLost        WarningKind = "lost_data"
	FaultOldLoss     WarningKind = "lost_snapshot_data"
	FaultUnreachable WarningKind = "unreachable_data"
	FaultCollector   WarningKind = "collector_stopped"
	FaultRecovered   WarningKind = "pool_recovered"
	FaultOldStore    WarningKind = "old_store"
	FaultCopies      WarningKind = "missing_copies"
	FaultPoolUnknown WarningKind = "pool_unknown"

	ShortStore     WarningKind = "store_full"
	ShortPool      WarningKind = "pool_full"
	ShortNodes     WarningKind = "pool_down"
	ShortSnapshots WarningKind = "snapshots_full"
	ShortDisk      WarningKind = "disk_full"

	WarnUnerased     WarningKind = "unerased"
	WarnSlowDisk     WarningKind = "slow_disk"
	WarnSlowLink     WarningKind = "slow_link"
	WarnScrub        WarningKind = "scrub"
	WarnFsck         WarningKind = "fsck"
	WarnReplicas     WarningKind = "replicas_differ"
	WarnAutoCheck    WarningKind = "autocheck"
	WarnLagging      WarningKind = "lagging"
	WarnFilling      WarningKind = "filling"
	WarnCertificate  WarningKind = "certificate"
	WarnSchedule     WarningKind = "snapshot_schedule"
	WarnBackup       WarningKind = "backup_overdue"
	WarnPoolFilling  WarningKind = "pool_filling"
	WarnPoolFull     WarningKind = "pool_full"
	WarnDrain        WarningKind = "drain_blocked"
	WarnRunningOut   WarningKind = "running_out"
	WarnNotify       WarningKind = "notification"
	WarnSnapshots    WarningKind = "snapshots_filling"
	WarnOutage       WarningKind = "no_outage_room"
	WarnZeroed       WarningKind = "zeroed_files"
	WarnNarrowing    WarningKind = "narrowing"
	WarnAccount      WarningKind = "account"
	WarnOpenHome     WarningKind = "open_home"
	WarnHiddenFolder WarningKind = "hidden_folder"
	WarnQuotaFilling WarningKind = "quota_filling"
	WarnQuotaFull    WarningKind = "quota_full"
	WarnJobFailed    WarningKind = "backup_job_failed"
	WarnJobOverdue   WarningKind = "backup_job_overdue"
	WarnJobDamage    WarningKind = "backup_job_damage"
	WarnBackupFsck   WarningKind = "backup_failed_fsck"
	WarnJobDoubt     WarningKind = "backup_job_doubt"
	WarnUnencrypted  WarningKind = "unencrypted"
	WarnWrap         WarningKind = "wrap"
	WarnNoUnlocker   WarningKind = "no_unlocker"
	WarnKeyChange    WarningKind = "key_change"
	WarnKeyUpkeep    WarningKind = "key_upkeep"
	WarnNonMember    WarningKind = "unlocks_non_member"
	WarnBypassed     WarningKind = "passphrase_bypassed"
	WarnRescued      WarningKind = "rescued_files"
	WarnRefused      WarningKind = "refused_program"
	WarnUnrescued    WarningKind = "unrescued_files"
	WarnFailedCheck  WarningKind = "failed_check"
	WarnWaitingDisks WarningKind = "disks_waiting"
	WarnSharedDrive  WarningKind = "shared_drive"
	WarnSwitch       WarningKind = "switch_waits"
	WarnLoneStore    WarningKind = "store_unprotected"
	WarnNoMirror     WarningKind = "store_not_mirrored"
	WarnJobFolder    WarningKind = "backup_job_missing_folder"
	WarnJobDrive     WarningKind = "backup_job_shared_drive"

	WarnStandbyMissing WarningKind = "standby_missing"
	WarnStandbyStopped WarningKind = "standby_stopped" // a fault once it lasts
	WarnStandbyBehind  WarningKind = "standby_behind"
	WarnStandbyStuck   WarningKind = "standby_cannot_move"

	NoteAdmitted   WarningKind = "admitted"
	NoteOneMember  WarningKind = "one_member"
	NoteSlowCipher WarningKind = "slow_cipher"
	NoteBackup     WarningKind = "backup_unencrypted"
)
