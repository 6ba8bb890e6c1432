// Package pool tests the pool with real processes and disks, through the commands that an operator types.
//
// Disks are refused, die, hang, rot, and are unplugged and swapped, on ext4, XFS and btrfs. The tests also cover storage
// nodes, the standby, stores that were rolled back, conversions to and from parity, losses beyond the parity, and restores.
package pool
