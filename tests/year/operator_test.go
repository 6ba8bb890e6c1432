package year

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dfs/admin"
)

// operator is a script that does what dfs status --json says, and nothing else.
type operator struct {
	*site
	nights *nights
	photos *photos
	steps  map[string]int // how often each was taken
}

// heeded are the warnings that the operator acts on. The others are the normal state of a recorder's quota, or of a
// busy test machine.
var heeded = []admin.WarningKind{
	admin.WarnFilling, admin.WarnPoolFilling, admin.WarnPoolFull, admin.WarnSnapshots, admin.WarnOutage,
}

// visit follows the advice, one step for each look at the status, until the cluster is healthy and not full.
func (o *operator) visit() {
	o.await(func() error {
		o.checkProcesses()
		status := o.mustStatus()
		for _, advice := range adviceOf(status) {
			if step := o.follow(advice); step != "" {
				o.steps[step]++
				if advice.Kind != admin.WarnPoolFilling { // which comes almost every day
					o.t.Logf("operator: %s, because %s", step, advice.Cause)
				}
				return fmt.Errorf("the advice does not help: %s. Next: %s", advice.Cause, advice.Next)
			}
		}
		if part := o.broken(); part != "" {
			return fmt.Errorf("status does not say how to repair %s: %s", part, status.Summary())
		}
		if status.Verdict != admin.Healthy || status.Full {
			return fmt.Errorf("status has no advice left to follow: %s", status.Summary())
		}
		return nil
	})
}

// adviceOf puts repairs first. Nobody removes data for a lack of space that healing is about to end.
func adviceOf(status *admin.Status) []admin.Warning {
	healingLacksRoom := len(status.Faults) == 1 && status.Pool.Work.Blocked != ""
	if len(status.Faults) > 0 && !healingLacksRoom {
		return status.Faults
	}
	advice := slices.Concat(status.Faults, status.Shortages)
	for _, warning := range status.Warnings {
		if slices.Contains(heeded, warning.Kind) {
			advice = append(advice, warning)
		}
	}
	return advice
}

var (
	startAdvice   = regexp.MustCompile(`^start node (\w+)`)
	newBoxAdvice  = regexp.MustCompile(`gone for good, add a node with a disk.* and then: dfs (node remove (\w+))$`)
	replaceAdvice = regexp.MustCompile(
		`run dfs (disk forget \w+), mount a new disk in its place, and on (\w+), run: dfs disk add (\S+)`)
)

// follow takes one step and names it. It returns "" if the advice is to wait, or has been followed already.
func (o *operator) follow(advice admin.Warning) (step string) {
	if match := startAdvice.FindStringSubmatch(advice.Next); match != nil && o.box(match[1]).start() {
		return "start a node"
	}
	if match := newBoxAdvice.FindStringSubmatch(advice.Next); match != nil && o.box(match[2]).dead {
		o.replaceBox(o.box(match[2]))
		o.Run(strings.Fields(match[1])...)
		return "replace a box"
	}
	if match := replaceAdvice.FindStringSubmatch(advice.Next); match != nil && o.drive(match[3]).dead {
		o.Run(strings.Fields(match[1])...)
		o.replace(o.box(match[2]), o.drive(match[3]))
		return "replace a disk"
	}
	if advice.Command != "" {
		names, known := strings.CutPrefix(advice.Command, "dfs snapshot rm ")
		if !known {
			o.t.Fatalf("the operator does not know the command %q", advice.Command)
		}
		o.nights.removeSnapshots(strings.Fields(names)...)
		return "remove snapshots"
	}
	if strings.Contains(advice.Next, "run dfs backup again") {
		o.nights.backUp()
		return "back up"
	}
	if strings.Contains(advice.Next, "remove files") && o.photos.cleanUp() {
		return "remove files"
	}
	return ""
}

func (o *operator) replace(b *box, d *drive) {
	d.Replace(d.kind, d.bytes)
	if out, err := b.TryAddDisk(d.Dir); err != nil {
		o.t.Fatalf("dfs disk add on node %s: %v\n%s", b.ID, err, out)
	}
	d.dead = false
	o.drivesReplaced.Add(1)
}

// replaceBox starts a storage node with a new name. Its new disk is mounted in the place of the dead box's.
func (o *operator) replaceBox(b *box) {
	d := o.drive(b.Disks[0].Dir)
	d.Replace(d.kind, d.bytes)
	*b = box{Node: o.AddStorage(fmt.Sprint("d", len(o.Storage)), d.Disk)}
	o.drivesReplaced.Add(1)
}

func (o *operator) box(id string) *box {
	i := slices.IndexFunc(o.boxes, func(b *box) bool { return b.ID == id })
	if i < 0 {
		o.t.Fatalf("status names the unknown node %q", id)
	}
	return o.boxes[i]
}

func (o *operator) drive(dir string) *drive {
	i := slices.IndexFunc(o.drives, func(d *drive) bool { return d.Dir == dir })
	if i < 0 {
		o.t.Fatalf("status names the unknown disk %q", dir)
	}
	return o.drives[i]
}
