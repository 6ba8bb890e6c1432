package volume

import (
	"os"
	"regexp"
	"slices"
)

// storageLine matches the directory of a storage in Proxmox's lists. That of a ZFS pool is its mountpoint.
var storageLine = regexp.MustCompile(`(?m)^\s+(?:path|mountpoint)\s+(/.*?)\s*$`)

// markProxmoxStorage finds the storage that lies outside programTrees. It compares only text, because a storage may be
// a network share that hangs.
func (h *host) markProxmoxStorage(volumes []*Volume) {
	for _, file := range h.proxmox {
		text, _ := os.ReadFile(file) // most machines have none
		for _, match := range storageLine.FindAllStringSubmatch(string(text), -1) {
			for _, v := range volumes {
				holdsStorage := slices.ContainsFunc(v.Points(), func(point string) bool { return isInTrees(match[1], []string{point}) })
				v.IsTaken = v.IsTaken || holdsStorage && !v.IsSystem
			}
		}
	}
}
