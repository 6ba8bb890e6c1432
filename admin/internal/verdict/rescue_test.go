package verdict

import (
	"strings"
	"testing"
	"time"

	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/sessionpb"
)

func TestSessionsWarnOnlyOfALongRescue(t *testing.T) {
	for name, c := range map[string]struct {
		state lockstate.State
		usage *lockstate.Usage
		warns bool
	}{
		"asleep with dirty data": {state: lockstate.Absent, usage: &lockstate.Usage{DirtyBytes: 9, Uptime: time.Hour}},
		"without a report":       {state: lockstate.Absent},
		"rescuing":               {state: lockstate.Active, usage: &lockstate.Usage{UnrescuedFiles: 30, Uptime: time.Second}},
		"stuck": {state: lockstate.Active, usage: &lockstate.Usage{UnrescuedFiles: 30, Uptime: rescueGrace},
			warns: true},
		"stuck, then asleep": {state: lockstate.Absent, usage: &lockstate.Usage{UnrescuedFiles: 30, Uptime: time.Hour},
			warns: true},
	} {
		f := healthyReports("a", "b", "c").figures()
		f.Sessions = []lockstate.Session{{Name: "lap:/a\nb", State: c.state, Usage: c.usage}}
		j := Judge(f, time.Now())
		if j.Verdict != Healthy || j.Next != "" || (len(j.Warnings) > 0) != c.warns {
			t.Errorf("%s: %s\n%s", name, j.Summary(), warningLines(j))
		}
		for _, w := range j.Warnings {
			if w.Kind != WarnUnrescued || !strings.Contains(w.Cause, "30") || !strings.HasSuffix(w.Cause, `lap:/a\nb`) {
				t.Errorf("%s: %+v", name, w)
			}
		}
	}
}

// Notifications tell problems apart by their subjects, so a second user's files cause a second message.
func TestEachRescuedDirectoryHasItsOwnWarning(t *testing.T) {
	f := healthyReports("a", "b", "c").figures()
	f.Rescued = []*sessionpb.RescuedDirectory{{Folder: "dfs-rescued", Uid: 1000}, {Folder: "dfs-rescued-2"}}
	j := Judge(f, time.Now())
	if j.Verdict != Healthy || len(j.Warnings) != 2 {
		t.Fatalf("%s\n%s", j.Summary(), warningLines(j))
	}
	for i, dir := range []string{"/dfs-rescued/1000", "/dfs-rescued-2/0"} {
		w := j.Warnings[i]
		namesDir := strings.HasSuffix(w.Cause, " "+dir) && strings.HasSuffix(w.Next, " "+dir)
		if w.Kind != WarnRescued || w.Subject != dir || !namesDir {
			t.Errorf("%s: %+v", dir, w)
		}
	}
}

func TestRefusedProgramsAreNamed(t *testing.T) {
	usage := &lockstate.Usage{Refused: []lockstate.RefusedProgram{
		{Name: "post\x1bgres", PID: 7, Cause: lockstate.ChangedInPlace}, {Name: "nfsd", Cause: lockstate.LostLock}}}
	warnings := refusedWarnings(&Figures{Sessions: []lockstate.Session{{}, {Name: "box:/mnt", Usage: usage}}})
	if len(warnings) != 2 {
		t.Fatalf("the warnings are %v", warnings)
	}
	for i, want := range [][2]string{{`post\x1bgres (pid 7)`, "stop the program"}, {"a descriptor of nfsd", "close that file"}} {
		if w := warnings[i]; w.Subject != "box:/mnt" || !strings.Contains(w.Cause, want[0]) || !strings.Contains(w.Next, want[1]) {
			t.Errorf("%+v lacks %q", w, want)
		}
	}
}
