// Package pool tests the pool with real processes and disks, through the commands that an operator types.
package pool
