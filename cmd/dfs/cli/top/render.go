package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/vocab/lockstate"
)

const (
	figuresFormat = " %9s %9s %6s %7s %7s %9s"
	figuresWidth  = 53
	nameWidthMin  = 12
	// A screen gives at most this many lines to warnings, and to contended files.
	warningsMax, contendedMax = 2, 5
)

// order is a way to sort mounts, greatest key first.
type order struct {
	name string
	key  func(*load) float64
}

var orders = []order{
	{"operations", func(l *load) float64 { return l.operations }},
	{"throughput", func(l *load) float64 { return l.read + l.written }},
	{"latency", func(l *load) float64 { return float64(l.latency.Quantile(0.99)) }},
}

// sorted puts the sessions that are in trouble first, since they may be the reason why the others are slow.
// Absent sessions delay nobody, and come last.
func (b *board) sorted(o order) []mount {
	rank := func(m mount) (int, float64) {
		switch {
		case m.State == lockstate.Absent:
			return -1, 0
		case m.State != lockstate.Active:
			return 2, 0
		case m.load == nil:
			return 0, 0
		}
		return 1, o.key(m.load)
	}
	return slices.SortedStableFunc(slices.Values(b.mounts), func(x, y mount) int {
		xClass, xKey := rank(x)
		yClass, yKey := rank(y)
		return cmp.Or(cmp.Compare(yClass, xClass), cmp.Compare(yKey, xKey))
	})
}

// oneLine makes a message printable on a single line.
func oneLine(s string) string { return strings.Join(strings.Fields(escape.Text(s)), " ") }

// header describes the cluster, with at most the given number of warnings.
func (b *board) header(warnings int) []string {
	var lines []string
	switch s := b.health.status; {
	case b.health.err != nil:
		lines = []string{"cluster: unknown: " + b.health.err.Error()}
	case s == nil:
		lines = []string{"cluster: asking the nodes"}
	default:
		var nodes []string
		for _, n := range s.Nodes {
			state := string(n.State)
			if n.Role == "leader" {
				state = n.Role
			}
			nodes = append(nodes, cmp.Or(n.ID, n.Address)+" "+state)
		}
		lines = []string{s.Summary(), "nodes: " + strings.Join(nodes, ", ")}
		for _, w := range s.Warnings[:min(len(s.Warnings), warnings)] {
			lines = append(lines, "warning: "+w.Cause)
		}
	}
	if b.err != nil {
		lines = append(lines, "mounts: unknown: "+b.err.Error())
	}
	for i := range lines {
		lines[i] = oneLine(lines[i])
	}
	return lines
}

func (m mount) name() string {
	if m.MountPoint == "" {
		return escape.Name("(" + m.Name + ")")
	}
	return escape.Name(m.Host + ":" + m.MountPoint)
}

// fit pads text to width, or replaces its middle, so that both the host and the end of a path stay.
func fit(text string, width int) string {
	if over := ansi.StringWidth(text) - width; over > 0 {
		head := width / 3
		text = ansi.Truncate(ansi.Truncate(text, head, "")+"…"+ansi.TruncateLeft(text, head+over+1, ""), width, "")
	}
	return text + strings.Repeat(" ", width-ansi.StringWidth(text))
}

func tableHead(nameWidth int) string {
	return fit("MOUNT", nameWidth) + fmt.Sprintf(figuresFormat, "READ/s", "WRITE/s", "OPS/s", "P50", "P99", "DIRTY")
}

func figures(l *load, dirty string) string {
	if l == nil {
		return fmt.Sprintf(figuresFormat, "?", "?", "?", "?", "?", dirty)
	}
	return fmt.Sprintf(figuresFormat, shortSize(l.read), shortSize(l.written), countText(l.operations),
		latencyText(l.latency.Quantile(0.5)), latencyText(l.latency.Quantile(0.99)), dirty)
}

func (b *board) row(m mount, nameWidth int) string {
	name, dirty := fit(m.name(), nameWidth), "?"
	if m.State == lockstate.Absent && b.err == nil {
		return name + oneLineCell(lockstate.StateText(m.Client))
	}
	if m.State != lockstate.Active && b.err == nil {
		return name + oneLineCell(fmt.Sprintf("%s, lease expires in %v", m.State, m.LeaseLeft.Round(time.Second)))
	}
	if m.Usage != nil && m.UsageAge <= staleAfter {
		dirty = shortSize(float64(m.Usage.DirtyBytes))
	}
	return name + figures(m.load, dirty)
}

func oneLineCell(text string) string { return fmt.Sprintf("%*s", figuresWidth, oneLine(text)) }

func (b *board) totalRow(nameWidth int) string {
	sum, known := b.total()
	name, l := "total", &sum
	present := b.present()
	if known < present {
		name = fmt.Sprintf("total of %d in %d", known, present)
	}
	if b.err != nil || known == 0 && present > 0 {
		name, l = "total", nil
	}
	return strings.TrimRight(fit(name, nameWidth)+figures(l, ""), " ")
}

// contended lists at most limit files. A width of 0 leaves their paths whole.
func (b *board) contended(limit, width int) []string {
	lines := []string{"REVOKES/min  MOST CONTENDED FILES"}
	switch {
	case b.locks == nil:
		return append(lines, fmt.Sprintf("%11s  unknown", "?"))
	case len(b.locks.Contended) == 0:
		return append(lines, fmt.Sprintf("%11s  none", "-"))
	}
	for _, f := range b.locks.Contended[:min(len(b.locks.Contended), limit)] {
		lines = append(lines, fmt.Sprintf("%11d  %s", f.Revokes, fileName(f, width)))
	}
	return lines
}

func fileName(f admin.ContendedFile, width int) string {
	name := cmp.Or(escape.Name(f.Path), fmt.Sprintf("(inode %d)", f.Inode))
	if width == 0 {
		return name
	}
	return strings.TrimRight(fit(name, max(width-13, nameWidthMin)), " ")
}

// plain returns everything, uncut and without terminal codes.
func (b *board) plain() string {
	nameWidth := 20
	for _, m := range b.mounts {
		nameWidth = max(nameWidth, ansi.StringWidth(m.name()))
	}
	lines := append(b.header(1<<10), "", tableHead(nameWidth))
	for _, m := range b.sorted(orders[0]) {
		lines = append(lines, b.row(m, nameWidth))
	}
	lines = append(lines, b.totalRow(nameWidth), "")
	return strings.Join(append(lines, b.contended(lockstate.ContendedMax, 0)...), "\n") + "\n"
}

// viewport is the terminal, and what the user has chosen to see.
type viewport struct {
	width, height int
	order         int // an index of orders
	first         int // the first mount shown
}

// screen returns at most v.height lines of at most v.width cells. It moves v.first into the range of the mounts.
func (b *board) screen(v *viewport) []string {
	nameWidth := max(v.width-figuresWidth, nameWidthMin)
	lines := append(b.header(warningsMax), "", inverse(tableHead(nameWidth)))
	files := b.contended(max(min(contendedMax, v.height/4), 1), v.width)
	files[0] = inverse(fit(files[0], max(v.width, len(files[0]))))
	const others = 3 // the total, a blank line and the keys
	room := max(v.height-len(lines)-len(files)-others, 1)
	v.first = max(min(v.first, len(b.mounts)-room), 0)
	last := min(v.first+room, len(b.mounts))
	for _, m := range b.sorted(orders[v.order])[v.first:last] {
		lines = append(lines, b.row(m, nameWidth))
	}
	lines = slices.Concat(lines, []string{b.totalRow(nameWidth), ""}, files, make([]string, room-(last-v.first)))
	keys := "q quit   s sort (" + orders[v.order].name + ")   ? is unknown"
	if len(b.mounts) > room {
		keys += fmt.Sprintf("   ↑↓ %d-%d of %d", v.first+1, last, len(b.mounts))
	}
	lines = append(lines, keys)
	for i := range lines {
		lines[i] = ansi.Truncate(lines[i], v.width, "…")
	}
	return lines[:min(len(lines), v.height)]
}

func inverse(text string) string { return ansi.Style{}.Reverse(true).Styled(text) }

// shortSize has three digits at most, to fit a column.
func shortSize(n float64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for n >= 999.5 && len(units) > 1 {
		n, units = n/1024, units[1:]
	}
	if units[0] == "B" || n >= 99.95 {
		return fmt.Sprintf("%.0f %s", n, units[0])
	}
	return fmt.Sprintf("%.1f %s", n, units[0])
}

func countText(n float64) string {
	if n >= 1e5 {
		return fmt.Sprintf("%.0fk", n/1e3)
	}
	return fmt.Sprintf("%.0f", n)
}

func latencyText(d time.Duration) string {
	switch {
	case d == 0:
		return "-"
	case d < time.Millisecond:
		return fmt.Sprintf("%dµs", d.Microseconds())
	case d < time.Second:
		return fmt.Sprintf("%.1fms", d.Seconds()*1e3)
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}
