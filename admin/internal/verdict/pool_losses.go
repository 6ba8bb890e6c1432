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

func (p pool) zeroedWarnings() []Warning {
	switch {
	case p.Pool == nil:
	case p.ZeroedProblem != "":
		return []Warning{{Kind: WarnZeroed, Cause: "some files may have zeros in place of lost data",
			Next: escape.FirstLine(p.ZeroedProblem)}}
	case p.ZeroedFiles > 0:
		return []Warning{{Kind: WarnZeroed,
			Cause: fmt.Sprintf("a repair has put zeros in place of the lost data of some files, %d in all", p.ZeroedFiles),
			Next: p.dfs.Line("pool status --lost") + " names the files; restore them from a backup with " +
				p.dfs.Line("restore --lost TARGET") + ", or remove them; to keep them as they are, run " + p.dfs.Line("fsck --accept-loss PATH")}}
	}
	return nil
}
