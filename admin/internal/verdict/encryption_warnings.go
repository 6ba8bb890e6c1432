package verdict

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
)

const wipeOldDisks = "wipe the old disks, whose free blocks keep the data, but only once the cluster is healthy and " +
	"dfs fsck passes"

// encryptionWarnings lists what the operator has asked for, and what is not so yet. e may be nil.
func encryptionWarnings(f *Figures, e *Encryption) []Warning {
	if e == nil || e.Mode == "" {
		return nil
	}
	warnings := append(unconverted(f, e), bypassedPassphrase(f, e)...)
	for _, d := range e.Directories {
		if d.State == string(vault.Unlocked) {
			warnings = append(warnings, lackingWraps(f, e, d)...)
		}
	}
	for _, n := range f.Members {
		if problem := f.memberState(n.ID).GetProblem(); problem != "" {
			warnings = append(warnings, Warning{Kind: WarnKeyUpkeep, Node: n.ID,
				Cause: fmt.Sprintf("node %s cannot keep its wraps and secrets up to date: %s", n.ID, escape.FirstLine(problem)),
				Next:  "remove that cause; the node retries by itself"})
		}
		warnings = append(warnings, awaitedMember(f, e, n)...)
	}
	return append(warnings, unlockedNonMembers(f)...)
}

// bypassedPassphrase waits until all stores are encrypted, because the mode cannot change before.
func bypassedPassphrase(f *Figures, e *Encryption) []Warning {
	isPlainStore := func(d Directory) bool { return d.Disk == "" && d.Encryption == string(vault.Plain) }
	if !newestSettings(f.MemberStates).GetBypassesPassphrase() || len(f.Members) < 2 || slices.ContainsFunc(e.Directories, isPlainStore) {
		return nil
	}
	return []Warning{{Kind: WarnBypassed, Cause: "whoever takes two boxes can read all files without the passphrase",
		Next: "try the passphrase with dfs unlock --check, and then run: " + f.Commands.Line("encryption set --unlock manual") +
			"; to let the boxes start without it, give --unlock peers instead"}}
}

// unlockedNonMembers reports the nodes whose join has not ended, and whose stores the members would unlock.
func unlockedNonMembers(f *Figures) (warnings []Warning) {
	var ids []string
	for _, s := range f.MemberStates {
		ids = append(ids, s.GetNonMembers()...)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if f.Members.WithID(id) == nil {
			warnings = append(warnings, Warning{Kind: WarnNonMember, Subject: id,
				Cause: "node " + id + " is no member, but the members still unlock its store",
				Next:  "finish dfs join on that machine; if you have given that up, run: " + f.Commands.Line("cert revoke", id)})
		}
	}
	return warnings
}

// name is the directory in a sentence.
func (d Directory) name() string {
	if d.Disk != "" {
		return "disk " + d.Disk + " of node " + d.Node
	}
	return "the store of node " + d.Node
}

// unconverted names the stores as the first step, because no pool disk is encrypted before every member is.
func unconverted(f *Figures, e *Encryption) (warnings []Warning) {
	var stores, disks []string
	for _, d := range e.Directories {
		switch {
		case d.Encryption != string(vault.Plain):
		case d.Disk == "":
			stores = append(stores, d.Node)
		default:
			disks = append(disks, d.Disk+" of "+d.Node)
		}
	}
	replaceDisks := "replace them one at a time, with dfs disk add, drain and forget; then " + wipeOldDisks
	if len(stores) > 0 {
		next := "on one member at a time, while the others are up: stop the node, mount an empty disk as its data " +
			"directory, and run dfs join --replace; then " + wipeOldDisks
		if len(f.Members) < 3 {
			next = "grow the cluster to three members with " + joinWithToken + "; then, " + next
		}
		warnings = append(warnings, Warning{Kind: WarnUnencrypted, Subject: "store", Next: next,
			Cause: "the stores of these members are not encrypted yet: " + strings.Join(stores, ", ")})
		replaceDisks = "after the stores, " + replaceDisks
	}
	if len(disks) > 0 {
		warnings = append(warnings, Warning{Kind: WarnUnencrypted, Subject: "pool", Next: replaceDisks,
			Cause: "these pool disks are not encrypted yet: " + strings.Join(disks, ", ")})
	}
	return warnings
}

// lackingWraps reports the ways to open an unlocked directory that do not work. Its node repairs them by itself.
func lackingWraps(f *Figures, e *Encryption, d Directory) (warnings []Warning) {
	warn := func(kind WarningKind, cause, next string) {
		warnings = append(warnings, Warning{Kind: kind, Node: d.Node, Subject: d.Disk, Cause: cause, Next: next})
	}
	readLog := "if this lasts, read the log of node " + d.Node
	switch isStore := d.Disk == ""; {
	case d.Recovery == "":
		warn(WarnWrap, "the recovery key does not open "+d.name()+", whose wrap is missing or damaged", readLog)
	case d.Recovery != e.Recovery:
		warn(WarnWrap, d.name()+" opens only with another recovery key, whose public half is "+escape.Name(d.Recovery),
			"keep that key; if this lasts while a node leads, read the log of node "+d.Node+
				", and run dfs encryption set --new-recovery-key")
	case isStore && e.Passphrase && !d.Passphrase:
		warn(WarnWrap, "the current passphrase does not open "+d.name(), readLog)
	}
	if d.Disk == "" && len(d.Members) == 0 && len(f.Members) > 1 {
		warn(WarnNoUnlocker, "no other member can unlock "+d.name()+", so it needs dfs unlock after a reboot",
			"let it run together with another member; "+readLog)
	}
	return warnings
}

// awaitedMember reports the members that must meet n to finish a change of members or of the mode.
func awaitedMember(f *Figures, e *Encryption, n Node) []Warning {
	waiting := f.Members.Filter(func(other Node) bool { return slices.Contains(f.memberState(other.ID).GetAwaits(), n.ID) })
	if len(waiting) == 0 {
		return nil
	}
	cause := fmt.Sprintf("a change of keys on %s waits for node %s", waiting.Names(), n.ID)
	if e.Mode == ModeManual {
		cause += ", which may unlock without the passphrase until then"
	}
	next := fmt.Sprintf("if this lasts, check that they reach node %s, and read its log", n.ID)
	if n.State == StateLocked {
		next = n.unlockRemedy()
	} else if !n.Replies() && !networkOf(f).explains(n.ID) {
		next = "start node " + n.ID
	}
	return n.warning(WarnKeyChange, cause, next)
}

func encryptionNotes(f *Figures, e *Encryption) (notes []Warning) {
	for _, d := range e.Directories {
		switch {
		case d.Encryption == string(vault.Admitted):
			notes = append(notes, Warning{Kind: NoteAdmitted, Node: d.Node, Subject: d.Disk,
				Cause: d.name() + " is not encrypted by dfs", Next: "make sure that LUKS or ZFS encrypts it"})
		case d.Disk == "" && d.State == string(vault.Unlocked) && len(f.Members) == 1:
			notes = append(notes, Warning{Kind: NoteOneMember, Node: d.Node, Cause: "no other member can unlock " + d.name(),
				Next: "run dfs unlock after each boot, or add members"})
		}
	}
	for _, n := range f.Members {
		if f.memberState(n.ID).GetSlowCipher() {
			notes = append(notes, Warning{Kind: NoteSlowCipher, Node: n.ID, Next: "if that is too slow, replace the machine",
				Cause: "the processor of node " + n.ID + " has no AES instructions, so it encrypts only about 70 MiB/s"})
		}
	}
	for _, j := range f.BackupJobs {
		if backupjob.IsUnencrypted(j) {
			notes = append(notes, Warning{Kind: NoteBackup, Node: j.Node, Subject: j.Name,
				Cause: "the repository of backup job " + j.Name + " is not encrypted, so its disk shows every file",
				Next: "make a key with dfs backup keygen and a new repository with dfs backup init --recipient KEY; " +
					"then remove the job, and add it for that repository; wipe the old one once you can do without its backups"})
		}
	}
	return notes
}
