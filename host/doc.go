// Package host has the code that changes the Linux machine on which dfs runs. It has no code of its own:
//
//	setup       makes a machine part of a cluster: dfs init, join, login, secure and node adopt
//	systemd     the units of nodes, mounts and shares
//	mountpoint  keeps programs from writing into a mount point while dfs is not mounted there
//	containers  finds the container engines that use a mount
//	household   sets up the household's share as a service
//
// The questions of dfs setup are in cmd/dfs/cli/wizard.
package host
