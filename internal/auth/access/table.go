package access

import (
	"dfs/internal/auth/pki"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/checkpb"
	"dfs/internal/wire/clusterpb"
	"dfs/internal/wire/encryptionpb"
	"dfs/internal/wire/enrolpb"
	"dfs/internal/wire/filepb"
	"dfs/internal/wire/jobpb"
	"dfs/internal/wire/linkpb"
	"dfs/internal/wire/lockpb"
	"dfs/internal/wire/maintenancepb"
	"dfs/internal/wire/poolpb"
	"dfs/internal/wire/quotapb"
	"dfs/internal/wire/sessionpb"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/upgradepb"
	"dfs/internal/wire/watchpb"
	"dfs/internal/wire/webpb"
)

// rule says who may make a call. The role node may make every call that has a rule.
type rule struct {
	roles   []pki.Role
	own     bool // a storage node may make the call to itself, for a command on its machine
	audited bool // the call is logged with its caller and its request
	secret  bool // the request holds a secret, so the log leaves it out
}

var (
	everyone = rule{roles: []pki.Role{
		pki.RoleAdmin, pki.RoleMount, pki.RoleClient, pki.RoleMonitor, pki.RoleStorage, pki.RoleShare}}
	// status is for calls that change nothing and reveal no file name.
	status = rule{roles: []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleMonitor, pki.RoleStorage}}
	// files is for the file service, which confines a client to its ids and its subtree.
	files = rule{roles: []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleClient}}
	// fileClients is for what every client of the files needs, also a share with accounts.
	fileClients = rule{roles: []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleClient, pki.RoleShare}}
	// logins is for a share with accounts. Its file calls have the role client once their ticket is verified.
	logins = rule{roles: []pki.Role{pki.RoleAdmin, pki.RoleShare}}
	// blocks is for what a file server needs. Such a call may change only blocks and the caller's own session.
	blocks     = rule{roles: []pki.Role{pki.RoleAdmin, pki.RoleMount}}
	adminQuery = rule{roles: []pki.Role{pki.RoleAdmin}}
	adminAct   = rule{roles: []pki.Role{pki.RoleAdmin}, audited: true}
	// adminSecretAct is adminAct for a request that holds a password or credentials.
	adminSecretAct = rule{roles: adminAct.roles, audited: true, secret: true}
	nodesOnly      = rule{}
	// diskKeys is for the nodes that have pool disks. The service itself logs each key that it stores or gives out.
	diskKeys = rule{roles: []pki.Role{pki.RoleStorage}, secret: true}
)

// table has the rule of each gRPC method. A method without a row is refused.
var table = map[string]rule{
	clusterpb.Cluster_Info_FullMethodName:    everyone,
	clusterpb.History_Confirm_FullMethodName: fileClients,

	linkpb.Links_Echo_FullMethodName:  status,
	linkpb.Links_Check_FullMethodName: status,

	blockpb.Admin_Status_FullMethodName:             status,
	blockpb.Admin_Members_FullMethodName:            status,
	blockpb.Admin_AddNode_FullMethodName:            adminAct,
	blockpb.Admin_Promote_FullMethodName:            adminAct,
	blockpb.Admin_RemoveNode_FullMethodName:         adminAct,
	blockpb.Admin_TransferLeadership_FullMethodName: adminAct,
	blockpb.Admin_Scrub_FullMethodName:              adminAct,
	blockpb.Admin_CatchUp_FullMethodName:            status,
	blockpb.Admin_ChunkHashes_FullMethodName:        adminQuery,

	checkpb.AutoCheck_Get_FullMethodName:            status,
	checkpb.AutoCheck_SetSchedule_FullMethodName:    adminAct,
	checkpb.AutoCheck_NoteFsck_FullMethodName:       adminAct,
	checkpb.AutoCheck_NoteComparison_FullMethodName: adminAct,
	checkpb.Replica_HashState_FullMethodName:        adminQuery,
	checkpb.Replica_FetchState_FullMethodName:       nodesOnly,
	checkpb.Replica_Repair_FullMethodName:           adminAct,

	upgradepb.Upgrade_Status_FullMethodName: status,
	upgradepb.Upgrade_Finish_FullMethodName: adminAct,

	sessionpb.Sessions_List_FullMethodName:  status,
	sessionpb.Sessions_Locks_FullMethodName: status,
	sessionpb.Sessions_Paths_FullMethodName: adminQuery,
	sessionpb.Sessions_Evict_FullMethodName: adminAct,

	sessionpb.Sessions_Rescued_FullMethodName: status,

	sessionpb.ThinClients_List_FullMethodName: status,

	jobpb.BackupJobs_List_FullMethodName:   status,
	jobpb.BackupJobs_Add_FullMethodName:    adminSecretAct,
	jobpb.BackupJobs_Run_FullMethodName:    adminAct,
	jobpb.BackupJobs_Remove_FullMethodName: adminAct,
	jobpb.BackupJobs_Record_FullMethodName: nodesOnly,

	accountpb.Accounts_Activate_FullMethodName:          adminAct,
	accountpb.Accounts_Add_FullMethodName:               adminSecretAct,
	accountpb.Accounts_List_FullMethodName:              adminQuery,
	accountpb.Accounts_Change_FullMethodName:            adminSecretAct,
	accountpb.Accounts_Remove_FullMethodName:            adminAct,
	accountpb.Accounts_LogIn_FullMethodName:             logins,
	accountpb.Accounts_ChangeOwnPassword_FullMethodName: logins,
	accountpb.Accounts_FindEnded_FullMethodName:         logins,

	accountpb.PublicLinks_Make_FullMethodName:           logins,
	accountpb.PublicLinks_List_FullMethodName:           logins,
	accountpb.PublicLinks_Carry_FullMethodName:          logins,
	accountpb.PublicLinks_End_FullMethodName:            logins,
	accountpb.PublicLinks_Open_FullMethodName:           logins,
	accountpb.PublicLinks_ReportRollback_FullMethodName: logins,
	accountpb.PublicLinks_ListAll_FullMethodName:        adminQuery,
	accountpb.PublicLinks_EndAny_FullMethodName:         adminAct,
	accountpb.PublicLinks_EndAll_FullMethodName:         adminAct,
	accountpb.PublicLinks_TurnOff_FullMethodName:        adminAct,
	accountpb.PublicLinks_TurnOn_FullMethodName:         adminAct,

	encryptionpb.Encryption_Member_FullMethodName: status,
	encryptionpb.Encryption_Change_FullMethodName: adminSecretAct,

	watchpb.Watch_Overview_FullMethodName:     status,
	watchpb.Watch_ListTargets_FullMethodName:  adminQuery,
	watchpb.Watch_AddTarget_FullMethodName:    adminSecretAct,
	watchpb.Watch_RemoveTarget_FullMethodName: adminAct,
	watchpb.Watch_TestTarget_FullMethodName:   adminAct,

	watchpb.Watch_RecordFailedCheck_FullMethodName: {
		roles: []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleStorage}, audited: true},
	watchpb.Watch_DismissFailedChecks_FullMethodName: adminAct,

	snapshotpb.Snapshots_Overview_FullMethodName:    status,
	snapshotpb.Snapshots_List_FullMethodName:        adminQuery,
	snapshotpb.Snapshots_Create_FullMethodName:      adminAct,
	snapshotpb.Snapshots_Remove_FullMethodName:      adminAct,
	snapshotpb.Snapshots_SetSchedule_FullMethodName: adminAct,

	snapshotpb.Snapshots_LastBackupRun_FullMethodName:   adminQuery,
	snapshotpb.Snapshots_RecordBackupRun_FullMethodName: adminAct,

	enrolpb.Enrolment_Renew_FullMethodName:             everyone,
	enrolpb.Enrolment_FetchRoster_FullMethodName:       {roles: []pki.Role{pki.RoleStorage}},
	enrolpb.Enrolment_ListTokens_FullMethodName:        adminQuery,
	enrolpb.Enrolment_ListCertificates_FullMethodName:  adminQuery,
	enrolpb.Enrolment_CreateToken_FullMethodName:       adminAct,
	enrolpb.Enrolment_RemoveToken_FullMethodName:       adminAct,
	enrolpb.Enrolment_Revoke_FullMethodName:            adminAct,
	enrolpb.Enrolment_RotateCA_FullMethodName:          adminAct,
	enrolpb.Enrolment_Admit_FullMethodName:             nodesOnly,
	enrolpb.Enrolment_RecordCertificate_FullMethodName: nodesOnly,
	enrolpb.Enrolment_OfferCA_FullMethodName:           nodesOnly,
	enrolpb.Enrolment_FetchCA_FullMethodName:           nodesOnly,

	blockpb.BlockStore_Read_FullMethodName:       blocks,
	blockpb.BlockStore_Presence_FullMethodName:   blocks,
	blockpb.BlockStore_SkipAbsent_FullMethodName: blocks,
	blockpb.BlockStore_Write_FullMethodName:      blocks,
	blockpb.BlockStore_Command_FullMethodName:    blocks,
	blockpb.BlockStore_Space_FullMethodName:      blocks,
	blockpb.BlockStore_Retired_FullMethodName:    blocks,
	blockpb.BlockStore_Snapshots_FullMethodName:  blocks,
	blockpb.BlockStore_Changes_FullMethodName:    blocks,
	blockpb.ChunkMap_Diff_FullMethodName:         blocks,

	poolpb.Pool_Grant_FullMethodName:   blocks,
	poolpb.Pool_Space_FullMethodName:   blocks,
	poolpb.Pool_Locate_FullMethodName:  {roles: []pki.Role{pki.RoleAdmin, pki.RoleMount, pki.RoleStorage}},
	poolpb.Pool_FindUse_FullMethodName: nodesOnly,
	poolpb.Pool_Report_FullMethodName:  {roles: []pki.Role{pki.RoleStorage}},

	poolpb.DiskKeys_Prepare_FullMethodName: diskKeys,
	poolpb.DiskKeys_Store_FullMethodName:   diskKeys,
	poolpb.DiskKeys_Fetch_FullMethodName:   diskKeys,

	poolpb.PoolAdmin_Status_FullMethodName:       status,
	poolpb.PoolAdmin_Arrange_FullMethodName:      adminAct,
	poolpb.PoolAdmin_Drain_FullMethodName:        adminAct,
	poolpb.PoolAdmin_Forget_FullMethodName:       adminAct,
	poolpb.PoolAdmin_Narrow_FullMethodName:       adminAct,
	poolpb.PoolAdmin_Resume_FullMethodName:       adminAct,
	poolpb.PoolAdmin_PlaceStandby_FullMethodName: adminAct,

	poolpb.Disks_Add_FullMethodName:        {roles: adminAct.roles, audited: true, own: true},
	poolpb.Disks_AddOrAdmit_FullMethodName: {roles: adminAct.roles, audited: true, own: true},
	poolpb.Disks_Scrub_FullMethodName:      adminAct,

	quotapb.Quotas_Grant_FullMethodName:    blocks,
	quotapb.Quotas_Recall_FullMethodName:   blocks,
	quotapb.Quotas_Room_FullMethodName:     blocks,
	quotapb.Quotas_List_FullMethodName:     status,
	quotapb.Quotas_Set_FullMethodName:      adminAct,
	quotapb.Quotas_Activate_FullMethodName: adminAct,

	lockpb.Lock_Session_FullMethodName: blocks,

	// The feed has the names of all files, as the blocks do.
	lockpb.Feed_Subscribe_FullMethodName: blocks,
	lockpb.Feed_Resolve_FullMethodName:   blocks,
	lockpb.Feed_Locate_FullMethodName:    blocks,

	blockpb.Peer_FetchChunks_FullMethodName:  nodesOnly,
	blockpb.Peer_FetchChunk_FullMethodName:   nodesOnly,
	blockpb.Peer_FetchBlock_FullMethodName:   nodesOnly,
	blockpb.Peer_FetchSuspect_FullMethodName: nodesOnly,
	blockpb.Peer_AppliedIndex_FullMethodName: nodesOnly,
	blockpb.Peer_Usage_FullMethodName:        nodesOnly,

	webpb.Visitors_Check_FullMethodName: files, // whoever may mount

	filepb.Checker_Fsck_FullMethodName: adminAct,

	maintenancepb.Maintenance_FenceOthers_FullMethodName: adminAct,

	filepb.Files_Attach_FullMethodName:        files,
	filepb.Files_OpenSession_FullMethodName:   files,
	filepb.Files_CloseSession_FullMethodName:  files,
	filepb.Files_Lookup_FullMethodName:        files,
	filepb.Files_GetAttr_FullMethodName:       files,
	filepb.Files_SetAttr_FullMethodName:       files,
	filepb.Files_Access_FullMethodName:        files,
	filepb.Files_Readlink_FullMethodName:      files,
	filepb.Files_Mknod_FullMethodName:         files,
	filepb.Files_Mkdir_FullMethodName:         files,
	filepb.Files_Symlink_FullMethodName:       files,
	filepb.Files_Link_FullMethodName:          files,
	filepb.Files_Unlink_FullMethodName:        files,
	filepb.Files_Rmdir_FullMethodName:         files,
	filepb.Files_Rename_FullMethodName:        files,
	filepb.Files_Open_FullMethodName:          files,
	filepb.Files_LookupOpen_FullMethodName:    files,
	filepb.Files_Create_FullMethodName:        files,
	filepb.Files_CreateFile_FullMethodName:    files,
	filepb.Files_Tmpfile_FullMethodName:       files,
	filepb.Files_Read_FullMethodName:          files,
	filepb.Files_Write_FullMethodName:         files,
	filepb.Files_Allocate_FullMethodName:      files,
	filepb.Files_Seek_FullMethodName:          files,
	filepb.Files_CopyRange_FullMethodName:     files,
	filepb.Files_Fsync_FullMethodName:         files,
	filepb.Files_Flush_FullMethodName:         files,
	filepb.Files_Release_FullMethodName:       files,
	filepb.Files_OpenDir_FullMethodName:       files,
	filepb.Files_ReadDir_FullMethodName:       files,
	filepb.Files_FsyncDir_FullMethodName:      files,
	filepb.Files_ReleaseDir_FullMethodName:    files,
	filepb.Files_GetXattr_FullMethodName:      files,
	filepb.Files_SetXattr_FullMethodName:      files,
	filepb.Files_ListXattr_FullMethodName:     files,
	filepb.Files_RemoveXattr_FullMethodName:   files,
	filepb.Files_TestLock_FullMethodName:      files,
	filepb.Files_SetLock_FullMethodName:       files,
	filepb.Files_StatFS_FullMethodName:        files,
	filepb.Files_StatFSAt_FullMethodName:      files,
	filepb.Files_ListSnapshots_FullMethodName: files,
	filepb.Files_SyncAll_FullMethodName:       files,
}
