// Package space tests clusters of real processes whose disks are full or nearly full.
//
// It checks df, ENOSPC, fallocate and the advice of dfs status, on small ext4, XFS and btrfs.
package space
