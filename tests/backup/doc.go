// Package backup holds black-box tests of backup, restore and repair with real dfs processes.
//
// It covers an undelete, a restore after the loss of all nodes, full, absent and wrong targets, dfs fsck --repair and
// dfs salvage.
package backup
