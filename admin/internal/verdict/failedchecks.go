package verdict

import (
	"cmp"
	"fmt"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/vocab/selfcheck"
)

var checkFindings = map[selfcheck.Check]string{
	selfcheck.Entry:    "its copy of a log entry was damaged",
	selfcheck.Received: "it refused a log entry as damaged, but the leader's copy was sound",
	selfcheck.Parity:   "it computed wrong parity",
	selfcheck.Metadata: "it was about to write damaged metadata",
	selfcheck.Backup:   "it was about to upload damaged data to a backup",
	selfcheck.Table:    "its table of the pool differed from that of the other members",
	selfcheck.Replica:  "its blocks differed from those of the majority",
}

func failedCheckWarnings(f *Figures) (warnings []Warning) {
	for _, failed := range f.Watch.GetFailedChecks() {
		check, machine := selfcheck.Check(failed.GetCheck()), escape.ShellWord(failed.GetMachine())
		when := "an unknown time"
		if nanos := failed.GetUnixNanos(); nanos != 0 {
			when = time.Unix(0, nanos).UTC().Format("2006-01-02 15:04 MST")
		}
		test := "run a memory test on " + machine + ", such as memtest86+"
		if check == selfcheck.Received {
			test += "; if it passes, suspect the network or the leader"
		}
		finding := cmp.Or(checkFindings[check], escape.Line(string(check)))
		warnings = append(warnings, Warning{Kind: WarnFailedCheck, Node: failed.GetMachine(), Subject: string(check),
			Cause: fmt.Sprintf("machine %s failed a check at %s: %s", machine, when, finding),
			Next:  test + "; to end this warning, run " + f.Commands.Line("status --dismiss "+machine)})
	}
	return warnings
}
