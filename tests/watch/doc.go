// Package watch tests the feed of changes with real processes: dfs watch, and inotify on mounts with the option notify.
//
// Random operations must raise the same events as on ext4, and a replay must disturb no other process.
package watch
