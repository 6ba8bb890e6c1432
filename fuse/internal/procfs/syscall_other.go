//go:build !amd64

package procfs

const sysRename = -1 // newer architectures have only renameat and renameat2
