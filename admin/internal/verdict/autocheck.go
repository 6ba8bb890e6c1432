package verdict

import (
	"cmp"
	"fmt"
	"strings"

	"dfs/internal/client/checkrecord"
)

// autoCheckWarnings reports what fsck and compare have last found, and a scheduled check that gets no result.
func autoCheckWarnings(f *Figures) (warnings []Warning) {
	if f.ChecksUnreadable {
		return []Warning{{Kind: WarnAutoCheck, Cause: "no scheduled check runs, because the leader cannot read their record",
			Next: "upgrade the leader, or run " + f.Commands.Line("autocheck", "--every 7d")}}
	}
	if f.Checks == nil {
		return nil
	}
	fsck, compare := f.Checks.Fsck, f.Checks.Compare
	if found := compare.Plus(compare.Pass.Findings); found.Differs() {
		warnings = append(warnings, differenceWarning(f, found))
	}
	if fsck.Problems > 0 {
		warnings = append(warnings, Warning{Kind: WarnFsck,
			Cause: fmt.Sprintf("the fsck of %s has found %d problems (the first: %s)",
				fsck.Ended.UTC().Format("2006-01-02 15:04 UTC"), fsck.Problems, fsck.First),
			Next: "to see them and their remedy, run " + f.Commands.Line("fsck")})
	}
	warnIfStalled := func(check string, a checkrecord.Attempts) {
		if a.Stalled() {
			warnings = append(warnings, Warning{Kind: WarnAutoCheck, Subject: check,
				Cause: fmt.Sprintf("the scheduled %s has no result after %d attempts: %s", check, a.Setbacks,
					cmp.Or(a.Error, "the leader stops or changes before its end")),
				Next: "remove that cause, or run " + f.Commands.Line(check)})
		}
	}
	warnIfStalled("compare", compare.Attempts)
	warnIfStalled("fsck", fsck.Attempts)
	return warnings
}

func differenceWarning(f *Figures, found checkrecord.Findings) Warning {
	if found.Tied {
		return Warning{Kind: WarnReplicas, Cause: "the members' stores differ, and no majority shows which is right",
			Next: "test the memory of each member; for further advice, run " + f.Commands.Line("compare")}
	}
	return Warning{Kind: WarnReplicas,
		Cause: "the store of node " + strings.Join(found.Outvoted, ", ") + " differs from that of the majority",
		Next:  "test that machine's memory, and run " + f.Commands.Line("compare", "--repair")}
}
