package main

import "github.com/spf13/cobra"

// addCommands adds the top-level commands. dfs help all and the page dfs(1) list the groups in this order.
func addCommands(root *cobra.Command) {
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, c := range commands {
			c.GroupID = title
			root.AddCommand(c)
		}
	}
	group("Set up a machine:", newSetupCommand(), newInitCommand(), newJoinCommand(), newLoginCommand(),
		newSecureCommand(), newAdoptDiskCommand(), newStartNodeCommand(), newRefreshSandboxCommand(), newConfigCommand(), newInstallHelpersCommand())
	group("Run, mount and share:",
		newDevCommand(), newServerCommand(), newMountCommand(), newSyncCommand(), newUmountCommand(), newServeCommand(),
		newShareCommand(), newProtectMountPointsCommand(), newRestartDeadMountCommand())
	group("Watch the cluster:", newStatusCommand(), newConsoleCommand(), newTopCommand(), newNotifyCommand(),
		newAlarmCommand(), newBulletinCommand())
	group("Manage space:", newDiskCommand(), newPoolCommand(), newQuotaCommand(), newDuCommand())
	group("Back up and restore:", newSnapshotCommand(), newBackupCommand(), newRestoreCommand())
	group("Change or upgrade nodes:", newNodeCommand(), newUpgradeCommand())
	group("Control access:", newUserCommand(), newLinkCommand(), newTokenCommand(), newCertCommand(),
		newEncryptionCommand(), newUnlockCommand())
	group("Check and repair data:", newFsckCommand(), newScrubCommand(), newCompareCommand(), newAutoCheckCommand(),
		newSalvageCommand())
	group("Find the cause of a problem:",
		newDoctorCommand(), newSessionCommand(), newLockCommand(), newBenchCommand(), newDebugCommand())
	group("Use files without a mount:", append(fileCommands(), newWatchCommand())...)
	root.AddCommand(newVersionCommand(), newManPagesCommand())
}
