//go:build !amd64

package procfs

const sysRename = -1 // newer architectures have only renameat and renameat2

// These architectures have no open(2) and no creat(2), so the numbers match no call.
const sysOpen, sysCreat = -3, -4
