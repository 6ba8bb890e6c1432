// Package backup holds black-box tests of backup, restore and repair with real dfs processes.
package backup
