// Package procfs reads from /proc what a FUSE request does not say about its caller: groups, capabilities, pending
// signals, the system call that it waits in, and its mounts.
//
// Every read can fail. The caller may have exited, may be in another pid namespace (its pid is then 0), or may be
// hidden from this process. Each function says what it returns then. Nothing here touches a dfs mount.
package procfs
