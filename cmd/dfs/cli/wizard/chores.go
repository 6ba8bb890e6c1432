package wizard

import (
	"path/filepath"
	"slices"
	"strings"

	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/manual"
	"dfs/internal/base/parse"
)

// This file has what a plan leaves to the owner.

func (w *wizard) listChores(p *plan) {
	dirs := append(w.poolDirs(), w.storeDir())
	if filepath.IsAbs(w.Backup) {
		dirs = append(dirs, w.Backup)
	}
	p.chores = slices.Concat(p.chores, w.fstabChores(dirs), w.idleStoreChores(), w.crypttabChores(dirs), w.unionChores())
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

// fstabChores has what it takes for the disks of these directories to return at a boot.
func (w *wizard) fstabChores(dirs []string) (chores []string) {
	var mounts []volume.Mount
	for _, dir := range dirs {
		if v := w.volumeOf(dir); v != nil && !v.IsSystem && !slices.Contains(mounts, v.MountOf(resolved(dir))) {
			mounts = append(mounts, v.MountOf(resolved(dir)))
		}
	}
	var commands strings.Builder
	for _, m := range mounts {
		switch {
		case m.Boot == volume.Returns:
		case m.Boot == volume.Unlisted && m.Line != "":
			commands.WriteString("\n  printf '\\n%s\\n' " + escape.ShellWord(m.Line) + " | sudo tee -a " + fstab.SystemFile)
		default:
			chores = append(chores, "Left to you: "+fstabRemedy(m))
		}
	}
	if commands.String() != "" {
		chores = append(chores, "Left to you: /etc/fstab lacks a disk, which would be missing after a reboot. Run:"+commands.String())
	}
	return chores
}

// fstabRemedy is for a mount that no further line helps. systemd rejects a second line for a mount point.
func fstabRemedy(m volume.Mount) string {
	point := escape.ShellWord(m.Point)
	faulty, correction := "the line for "+point+" in /etc/fstab ", "Correct it (see: findmnt --verify)."
	if m.Line != "" {
		correction = "Replace it by:\n  " + m.Line
	}
	switch m.Boot {
	case volume.NoAuto:
		return faulty + "has noauto, so no boot mounts the disk. Replace noauto by nofail."
	case volume.Malformed:
		return faulty + "does not parse, so the disk may be missing after a reboot. " + correction
	case volume.OtherDisk:
		return faulty + "names another disk, so this one would be missing after a reboot. " + correction
	}
	return "/etc/fstab lacks " + point + ", so the node may start without it. Add its line; for ZFS, see " +
		manual.Place{Guide: "disks.md", Section: "Use ZFS or btrfs"}.String() + "."
}

// idleStoreChores is only for the store, because the node's unit requires that mount. If the timeout ends before the
// node has opened its files, as while a boot waits for the network, systemd stops the unit and does not try again.
func (w *wizard) idleStoreChores() []string {
	v := w.volumeOf(w.storeDir())
	if v == nil {
		return nil
	}
	m := v.MountOf(resolved(w.storeDir()))
	if !m.HasIdleTimeout {
		return nil
	}
	return []string{"Left to you: remove " + volume.IdleOption + " from the line for " + escape.ShellWord(m.Point) +
		" in /etc/fstab. It can unmount the store's disk during a boot, and the node then stays off."}
}

// crypttabChores prints no command, because only the owner can choose between a key file and a passphrase at each boot.
func (w *wizard) crypttabChores(dirs []string) []string {
	var lines []string
	for _, dir := range dirs {
		if v := w.volumeOf(dir); v != nil && !v.IsSystem {
			for _, c := range v.Locked {
				lines = append(lines, "\n  "+c.Name+" UUID="+c.UUID+" KEYFILE luks,nofail")
			}
		}
	}
	if len(lines) == 0 {
		return nil
	}
	slices.Sort(lines)
	return []string{"Left to you: a disk is on LUKS, and would stay locked after a reboot. Give it a key file with " +
		"cryptsetup luksAddKey, and this line in /etc/crypttab (see: man crypttab):" + strings.Join(slices.Compact(lines), "")}
}

// unionChores warns of the new directories of dfs that appear in a union.
func (w *wizard) unionChores() []string {
	dirs := w.newDisks()
	if w.config == nil {
		dirs = append(dirs, w.storeDir())
	}
	var shown []string
	for _, dir := range append(dirs, w.Backup) {
		if v := w.volumeOf(dir); v != nil {
			for _, b := range v.Branches {
				if below, err := filepath.Rel(b.Dir, resolved(dir)); err == nil && filepath.IsLocal(below) {
					shown = append(shown, escape.ShellWord(filepath.Join(b.Union, below)))
				}
			}
		}
	}
	if len(shown) == 0 {
		return nil
	}
	slices.Sort(shown)
	return []string{"mergerfs will show dfs's own files as " + listOf(slices.Compact(shown)) + ". Leave them out when " +
		"you copy, move, delete or chown the union's files, or dfs loses its data on all those disks at once."}
}

// otherFiles describes the files on the pool's disks that have yet to move in.
func (w *wizard) otherFiles() (points []string, bytes uint64) {
	for _, v := range w.poolVolumes() {
		if hasOtherFiles(v) {
			bytes += v.UsedBytes
			for _, point := range pointsWithFiles(v) {
				points = append(points, escape.ShellWord(point))
			}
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
		"Without room for both, follow " + manual.Place{Guide: "moving.md", Section: "Move files in"}.String() + "."
}
