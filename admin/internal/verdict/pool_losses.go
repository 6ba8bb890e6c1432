package verdict

import (
	"fmt"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// namedSnapshotsMax bounds the names in one sentence.
const namedSnapshotsMax = 5

// snapshotLoss returns the fault for lost data that no current file uses. Lost files come first, because their repair
// takes a further snapshot.
func (p pool) snapshotLoss() []Warning {
	if p.Safety.LostBytes == 0 || p.Safety.FilesLackData() {
		return nil
	}
	return []Warning{{Kind: FaultOldLoss, Next: p.lostDataRemedy(),
		Cause: parse.SizeText(p.Safety.LostBytes) + " of data is lost that no current file uses"}}
}

func (p pool) snapshotLossRemedy() string {
	names := p.DamagedSnapshots
	if len(names) == 0 {
		return "wait until the pool has freed that data, or has found the snapshots that have it; see " + p.dfs.Line("pool status")
	}
	var shown []string
	for _, name := range names[:min(len(names), namedSnapshotsMax)] {
		shown = append(shown, escape.ShellWord(name))
	}
	list := strings.Join(shown, ", ")
	if more := len(names) - len(shown); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return "wait until the snapshots with that damage expire, or remove them; " + p.dfs.beforeRemoval(names[0]) +
		"; the damage is in " + list + "; begin with: " + p.dfs.removeSnapshots(names[:1])[0]
}

// zeroedWarnings needs no pool, because a restore may zero files too.
func zeroedWarnings(f *Figures) []Warning {
	switch {
	case f.ZeroedProblem != "":
		return []Warning{{Kind: WarnZeroed, Cause: "some files may have zeros in place of lost data",
			Next: escape.FirstLine(f.ZeroedProblem)}}
	case f.ZeroedFiles > 0:
		return []Warning{{Kind: WarnZeroed,
			Cause: fmt.Sprintf("some files have zeros in place of lost data, %d in all", f.ZeroedFiles),
			Next: f.Commands.Line("pool status --lost") + " names the files; restore them from a backup with " +
				f.Commands.Line("restore --lost TARGET") + ", or remove them; to keep them as they are, run " +
				f.Commands.Line("fsck --accept-loss PATH")}}
	}
	return nil
}
