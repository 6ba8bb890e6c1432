package wizard

import (
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/manual"
	"dfs/internal/base/parse"
)

// This file has what a plan leaves to the owner.

func (w *wizard) listChores(p *plan) {
	dirs := append(w.poolDirs(), w.storeDir())
	if filepath.IsAbs(w.Backup) {
		dirs = append(dirs, w.Backup)
	}
	var commands []string
	for _, v := range w.volumes {
		switch isUsed := slices.ContainsFunc(dirs, func(dir string) bool { return w.volumeOf(dir) == v }); {
		case !isUsed || v.ReturnsAtBoot:
		case v.FstabCommand() == "":
			p.chores = append(p.chores, "Left to you: /etc/fstab lacks "+escape.ShellWord(v.Point)+", so the node may start "+
				"without it. Add its line; for ZFS, see "+manual.Place{Guide: "disks.md", Section: "Use ZFS or btrfs"}.String()+".")
		default:
			commands = append(commands, v.FstabCommand())
		}
	}
	if len(commands) > 0 {
		p.chores = append(p.chores, "Left to you: /etc/fstab lacks a disk, which would be missing after a reboot. Run:\n  "+
			strings.Join(commands, "\n  "))
	}
	if text := w.movingInText(); text != "" {
		p.chores = append(p.chores, text)
	}
	if w.knowsCluster() && !w.hasPool() && !w.enablesPool() && len(w.poolDirs()) > 0 {
		p.chores = append(p.chores, "The pool's disks are not in use yet. Parity needs two working drives in a lone box, "+
			"or disks in two boxes. Add those, and run dfs setup again.")
	}
	if w.cluster != nil && len(w.cluster.Nodes) == 2 {
		p.chores = append(p.chores, "The cluster has two boxes, and both must run: if one is off, the files are out of reach. "+
			"With a third box, any one may fail. A small one without disks will do.")
	}
	if w.hasHome() && !isYes(w.Spread) && !p.hasSequel {
		p.chores = append(p.chores, w.spreadChore())
	}
}

// otherFiles describes the files on the pool's disks that have yet to move in.
func (w *wizard) otherFiles() (points []string, bytes uint64) {
	for _, v := range w.poolVolumes() {
		if hasOtherFiles(v) {
			points, bytes = append(points, escape.ShellWord(v.Point)), bytes+v.UsedBytes
		}
	}
	return points, bytes
}

func (w *wizard) movingInText() string {
	points, otherBytes := w.otherFiles()
	if len(points) == 0 {
		return ""
	}
	text := "The " + parse.SizeText(otherBytes) + " of files on " + listOf(points) + " are NOT protected until you " +
		"move them into dfs. "
	switch size := w.poolBytes(true); {
	case !w.enablesPool() || !w.isLoneBox():
		text += "dfs pool set --parity 1 --dry-run says whether they fit. "
	case otherBytes > size:
		text += "They do not all fit: the pool grows as they move, but only to about " + parse.SizeText(size) + ". "
	default:
		text += "They fit: the pool grows as they move, to about " + parse.SizeText(size) + ". "
	}
	return text + "Copy them to the mount, and run sync on the mount before you delete the originals. " +
		"Without room for both, follow " + manual.Place{Guide: "disks.md", Section: "Move files in"}.String() + "."
}
