package wizard

import (
	"slices"
	"strconv"
	"strings"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/host/systemd"
	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
)

// planMembership makes the machine part of its cluster, with its disks.
func (w *wizard) planMembership(p *plan) {
	switch {
	case w.isFirstBox():
		p.add(w.initStep())
	case w.config == nil && w.isBox():
		join := dfs(append(append([]string{"join"}, w.nodeFlags()...), "-")...).withSecret("TOKEN", w.Token.Encode())
		join.talks = true
		p.add(step{title: "Join the cluster, and copy its store.", details: w.placeLines(), isNeeded: true,
			commands: append(w.makeDiskDirs(), join)})
		p.hasSequel = true
	case w.config == nil:
		p.add(step{title: "Log in to the cluster.", isNeeded: true,
			commands: []command{dfs("login", "-").withSecret("TOKEN", w.Token.Encode())}})
	case w.isStopped():
		p.add(step{title: "Start the node, now and at each boot.", isNeeded: true, commands: []command{dfs("start-node")}})
		p.hasSequel = true
	case w.isBox():
		w.planRunningNode(p)
	}
}

func (w *wizard) planRunningNode(p *plan) {
	if !w.isEnabled {
		p.add(step{title: "Start the node at each boot.", commands: []command{shell("systemctl", "enable", systemd.Unit)}})
	}
	if len(w.newDisks()) == 0 {
		return
	}
	s := step{title: "Add disks to the pool. The node may restart.", details: w.placeLines(), isNeeded: true,
		commands: w.makeDiskDirs()}
	for _, dir := range w.newDisks() {
		s.commands = append(s.commands, dfs(slices.Concat([]string{"disk", "add"}, w.admitFlag(), []string{dir})...))
	}
	p.add(s)
	p.hasSequel = w.hasHome() && w.Spread == nil // only then can the leader tell what a spread costs
}

func (w *wizard) initStep() step {
	s := step{title: "Make a cluster, whose node starts at each boot.", details: w.placeLines(), isNeeded: true}
	flags := w.nodeFlags()
	s.commands = w.makeDiskDirs()
	if isYes(w.Encrypt) {
		making, recipient := w.keyCommands(recoveryKey, w.RecoveryKeyFile)
		s.commands = append(s.commands, making...)
		flags = append(flags, "--encrypt", "--recipient", recipient)
		s.details = append(s.details, "Encrypt them. While the box is alone, it waits for dfs unlock after each boot.")
	}
	s.commands = append(s.commands, dfs(append([]string{"init"}, flags...)...))
	if len(w.Node.Disks) > 0 {
		s.commands = append(s.commands, dfs("start-node"))
	}
	return s
}

func (w *wizard) makeDiskDirs() (commands []command) {
	for _, dir := range w.newDisks() {
		if !hostfile.Exists(dir) {
			commands = append(commands, shell("mkdir", "-p", dir))
		}
	}
	return commands
}

// nodeFlags are those of dfs init and dfs join.
func (w *wizard) nodeFlags() (flags []string) {
	for _, f := range [][]string{{"--id", w.Node.ID}, {"--listen", w.Node.Listen}, {"--advertise", w.Node.Advertise},
		{"--data", w.Node.Data}} {
		if f[1] != "" {
			flags = append(flags, f...)
		}
	}
	for _, dir := range w.Node.Disks {
		flags = append(flags, "--disk", dir)
	}
	return append(flags, w.admitFlag()...)
}

func (w *wizard) admitFlag() []string {
	if w.Node.AllowUnencrypted {
		return []string{vault.AdmitFlag}
	}
	return nil
}

func (w *wizard) placeLines() (lines []string) {
	if w.config == nil {
		line := "  store      " + escape.Line(w.storeDir())
		if v := w.volumeOf(w.storeDir()); v != nil && v.IsSystem {
			line += ", beside the system"
		}
		lines = append(lines, line)
	}
	for _, dir := range w.newDisks() {
		lines = append(lines, "  pool disk  "+escape.Line(dir))
	}
	return append(lines, w.addressLines()...)
}

// enablesPool reports whether the cluster has the two failure domains that parity needs, and no pool yet.
func (w *wizard) enablesPool() bool {
	switch {
	case w.hasPool() || !w.knowsCluster():
		return false
	case w.isLoneBox():
		return len(w.poolVolumes()) > 1
	}
	return w.cluster.otherBoxesWithDisks(w.config.ServerValue("id"))+min(len(w.poolDirs()), 1) > 1
}

func (w *wizard) planPool(p *plan) {
	switch {
	case w.enablesPool() && w.isLoneBox():
		s := step{title: "Keep large files in the pool, with parity across its disks.",
			isFinal:  !w.isFirstBox(), // a new cluster has nothing to go back to
			commands: []command{dfs("pool", "enable", "--parity", "1", "--across", "disks")}}
		if w.getsStandby() {
			s.details = []string{"One of them also keeps a standby of the store."}
		}
		p.add(s)
	case w.enablesPool():
		p.add(step{title: "Keep large files in the pool, with parity across the boxes.",
			isFinal: true, commands: []command{dfs("pool", "enable", "--parity", "1")}})
	case isYes(w.Spread) && w.hasPool() && w.cluster.pool.Home != "":
		p.add(step{title: "Spread the data across the boxes, in the background.",
			commands: []command{dfs("pool", "set", "--across", "boxes")}})
	}
}

func (w *wizard) hasSchedule() bool {
	return w.cluster != nil && w.cluster.Snapshots != nil && w.cluster.Snapshots.Schedule != admin.SnapshotSchedule{}
}

// keptCount leaves room for the snapshots of an earlier schedule and a new one, so that none of those expires at once.
func (w *wizard) keptCount(period string, usual int) int {
	if w.cluster == nil {
		return usual
	}
	isOfOtherKind := func(s admin.Snapshot) bool { return !strings.HasPrefix(s.Name, "auto-"+period+"-") }
	return max(usual, 1+len(slices.DeleteFunc(slices.Clone(w.cluster.snapshots), isOfOtherKind)))
}

func (w *wizard) planSnapshots(p *plan) {
	if w.hasSchedule() {
		return
	}
	schedule := admin.SnapshotSchedule{Hourly: w.keptCount("hourly", protection.Hourly),
		Daily: w.keptCount("daily", protection.Daily), Weekly: w.keptCount("weekly", protection.Weekly)}
	p.add(step{title: "Take a snapshot each hour.",
		details: []string{escape.Sprintf("Keep %d hourly, %d daily and %d weekly ones. A deleted file takes its space until "+
			"they have expired.", schedule.Hourly, schedule.Daily, schedule.Weekly)},
		commands: []command{dfs("snapshot", "schedule", "--hourly", strconv.Itoa(schedule.Hourly), "--daily", strconv.Itoa(schedule.Daily),
			"--weekly", strconv.Itoa(schedule.Weekly))}})
}
