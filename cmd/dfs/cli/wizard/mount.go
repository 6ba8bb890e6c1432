package wizard

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/host/mountpoint"
	"dfs/host/systemd"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
)

const (
	defaultMount = "/mnt/dfs"
	unitsDir     = "/etc/systemd/system/"
)

// mountAt returns the zero state for a directory that has no dfs mount, and that no unit or line of fstab names.
func (w *wizard) mountAt(dir string) mountpoint.State {
	if i := slices.IndexFunc(w.mounts, func(m mountpoint.State) bool { return m.Dir == dir }); i >= 0 {
		return w.mounts[i]
	}
	return mountpoint.State{}
}

// mountDir returns the chosen mount point, or "".
func (w *wizard) mountDir() string {
	if isGiven(w.Mount) {
		return w.Mount
	}
	return ""
}

// chooseMount asks only if the usual directory will not do.
func (w *wizard) chooseMount(ctx context.Context) error {
	if w.Mount != "" {
		return w.takeMount(w.Mount)
	}
	if i := slices.IndexFunc(w.mounts, func(m mountpoint.State) bool { return m.Unit != "" && !w.isForeign(m.Dir) }); i >= 0 {
		return w.takeMount(w.mounts[i].Dir)
	}
	err := w.takeMount(defaultMount)
	if err == nil || !w.asks() {
		return err
	}
	return w.settle(ctx, "", question{intro: err.Error(), text: "Where should dfs be mounted?"}, w.takeMount)
}

func (w *wizard) takeMount(answer string) error {
	if dialog.IsNone(answer) {
		w.Mount = None
		return nil
	}
	if !filepath.IsAbs(answer) {
		return refusal("the mount point must be an absolute path, such as %s, or none", defaultMount)
	}
	dir := resolved(answer)
	name := escape.ShellWord(dir)
	isNested := func(own string) bool { return isInside(own, dir) || isInside(dir, own) }
	switch isMounted := w.mountAt(dir).Mounted; {
	case isMounted && w.config == nil, w.isForeign(dir):
		return refusal("%s is for another file system: give another directory with --mount", name)
	case w.isBox() && slices.ContainsFunc(append(w.poolDirs(), w.storeDir()), isNested):
		return refusal("%s is for the store or the pool: give another directory with --mount", name)
	case !isMounted && !isEmpty(dir):
		return refusal("%s is not empty, and a mount would hide its files: move them, or give another directory with --mount", name)
	}
	w.Mount = dir
	return checkMounted(filepath.Dir(dir))
}

// isForeign reports whether a mount or a line of fstab puts anything but the whole of this machine's cluster at dir.
func (w *wizard) isForeign(dir string) bool {
	if m, isMounted := mountinfo.At(dir); isMounted && !m.IsDFS() && m.Type != "autofs" {
		return true
	}
	for _, line := range fstab.OfTypes(fstab.SystemFile, "dfs", mountinfo.TypePlain, mountinfo.TypeBlock) {
		if resolved(line.Point) == dir {
			addrs, _ := parse.Addresses(line.Source) // none for a subdirectory
			namesCluster := line.Source == "none" || w.config != nil && w.config.Owns(addrs)
			return !namesCluster || cmp.Or(line.Value("config"), config.SystemDir) != config.SystemDir
		}
	}
	return fstab.Lists(fstab.SystemFile, dir)
}

func isInside(path, dir string) bool {
	below, err := filepath.Rel(resolved(dir), resolved(path))
	return err == nil && filepath.IsLocal(below)
}

// isEmpty also holds for a missing directory. It reads one name, because a mount may have millions.
func isEmpty(dir string) bool {
	f, err := os.Open(dir + "/.")
	if err != nil {
		return os.IsNotExist(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	names, _ := f.Readdirnames(1)    // the mount reports an error
	return len(names) == 0
}

func (w *wizard) planMount(ctx context.Context, p *plan) {
	dir := w.mountDir()
	if dir == "" {
		return
	}
	m := w.mountAt(dir)
	isStranded := m.Failure != nil && w.cluster != nil // else it may only wait for the cluster
	works := m.Mounted && !m.Dead && !isStranded
	switch {
	case m.Unit == "":
		p.add(w.mountStep(dir, works))
	case !works && !m.OnDemand:
		p.add(step{title: "Mount " + escape.Line(dir) + " again.", commands: []command{shell("systemctl", "restart", m.Unit)}})
	}
	mayBeNew := w.isFirstBox() || w.cluster != nil && w.cluster.pool.UsedBytes == 0 && (!works || isNewFileSystem(dir))
	if isGiven(w.Owner) && mayBeNew {
		p.add(step{title: "Let " + escape.Line(w.Owner) + " own its top directory, if the file system is new.",
			commands: []command{shell("mountpoint", dir),
				shell("find", dir, "-maxdepth", "0", "-empty", "-user", "root", "-exec", "chown", w.Owner+":", "{}", "+"),
				dfs("sync", dir)}})
	}
	w.planTies(ctx, p)
}

// mountStep leaves a mount that was made by hand in place, because programs may be using it.
func (w *wizard) mountStep(dir string, works bool) step {
	s, unit := step{title: "Mount the files at " + escape.Line(dir) + ", now and at each boot."}, systemd.MountUnit(dir)
	if w.Owner == "" && w.isFirstBox() {
		s.details = []string{"Its top directory belongs to root. To give it to a user, add --owner USER."}
	}
	options := unitsDir + unit + ".d/options.conf"
	if info, err := os.Stat(options); w.isBox() && (err != nil || info.Size() == 0) { // a power cut may leave it empty
		s.commands = writeFile(options, "[Service]", "Environment=OPTIONS=--end-on-fence")
	}
	s.commands = append(s.commands, shell("systemctl", "enable", unit), shell("sync", "--file-system", unitsDir))
	if works {
		s.title = "Mount the files at " + escape.Line(dir) + " at each boot."
	} else {
		s.commands = append(s.commands, shell("systemctl", "start", unit))
	}
	return s
}

func isNewFileSystem(dir string) bool {
	var stat syscall.Stat_t
	return syscall.Stat(dir, &stat) == nil && stat.Uid == 0 && isEmpty(dir)
}
