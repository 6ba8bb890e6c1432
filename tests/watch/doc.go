// Package watch tests the feed of changes with real processes: dfs watch, and inotify on mounts with the option notify.
package watch
