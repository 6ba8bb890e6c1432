// Package bytime names snapshots by their time, for the directory .dfs/by-time of mounts and of posixclient.
package bytime

import "time"

// Dir is the directory's name in the virtual tree.
const Dir = "by-time"

// Layout is the format of a name, in UTC. It must match shadow:format in packaging/examples/smb.conf.
const Layout = "2006-01-02T150405Z"

// Namer is the set of seconds that have been given out as names.
type Namer map[int64]bool

// Next names a snapshot that was taken at t. Call Next for every snapshot, in the order of creation.
// Samba knows only whole seconds, so a snapshot whose second is taken gets the next free second.
func (taken Namer) Next(t time.Time) string {
	second := t.Unix()
	for taken[second] {
		second++
	}
	taken[second] = true
	return time.Unix(second, 0).UTC().Format(Layout)
}
