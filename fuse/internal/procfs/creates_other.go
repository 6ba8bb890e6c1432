//go:build !amd64

package procfs

var oldCreations map[int]creation // newer architectures have only the calls that end in "at"

var oldRemovals []int
