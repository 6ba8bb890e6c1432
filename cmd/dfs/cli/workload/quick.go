package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"golang.org/x/sys/unix"

	"dfs/internal/base/escape"
)

// Cache says where the reads of a quick run may come from. It is empty for a row that mainly writes.
type Cache string

// The states of the caches.
const (
	Evicted Cache = "evicted"
	Cached  Cache = "cached"
)

var quickCaches = map[string]Cache{"read": Evicted, "randread": Evicted,
	"randrw": Cached, "stat": Cached, "list": Cached, "readsmall": Cached, "grep": Cached, "gitstatus": Cached}

const cacheLegend = `evicted: the kernel was asked to drop the file's pages first. The mount and its servers may still cache them.
cached:  the files were in use just before. A first access from another machine is slower.
`

// Report is the result of a quick run.
type Report struct {
	Dir        string   `json:"dir"`
	LargeBytes int64    `json:"size"`
	Files      int      `json:"files"`
	Rows       []Result `json:"rows"`
}

// Result is one row of a Report. It has a value or an error.
type Result struct {
	Name    string  `json:"name"`
	Title   string  `json:"title"`
	Value   float64 `json:"value,omitempty"`
	Unit    Unit    `json:"unit"`
	Cache   Cache   `json:"cache,omitempty"`
	Error   string  `json:"error,omitempty"`
	Skipped bool    `json:"skipped,omitempty"` // the error is a missing program
}

// Quick runs every workload once in dir, without privileges. It calls progress before each row. After an interrupt
// the report has the rows that were finished. Quick returns an error only if it leaves files behind.
func Quick(ctx context.Context, dir string, sizes Sizes, progress func(row, rows int, title string)) (Report, error) {
	var tree *Tree
	groups := Groups(sync.OnceValues(func() (_ *Tree, err error) {
		tree, err = GenerateTree(sizes.Files)
		return tree, err
	}))
	defer func() {
		if tree != nil {
			_ = tree.Close()
		}
	}()
	for i, g := range groups {
		groups[i] = slices.DeleteFunc(g, func(row Row) bool { return row.Name == "readwarm" }) // readsmall is warm here
	}
	report, rows := Report{Dir: dir, LargeBytes: sizes.LargeBytes, Files: sizes.Files, Rows: []Result{}}, len(slices.Concat(groups...))
	site := Site{Dir: dir, Root: fuseRoot(dir), Sizes: sizes, Cold: evictLarge,
		Starting: func(row Row) { progress(len(report.Rows)+1, rows, row.Title) }}
	var leftovers error
	for _, g := range groups {
		if ctx.Err() == nil {
			leftovers = errors.Join(leftovers, site.Run(ctx, g, report.add))
		}
	}
	return report, leftovers
}

func (r *Report) add(row Row, value float64, err error) {
	result := Result{Name: row.Name, Title: row.Title, Value: value, Unit: row.Unit, Cache: quickCaches[row.Name]}
	if err != nil {
		result.Value, result.Cache, result.Error, result.Skipped = 0, "", err.Error(), errors.Is(err, errNotInstalled)
	}
	r.Rows = append(r.Rows, result)
}

// evictLarge asks the kernel to drop the pages of the large file, if dir has one.
func evictLarge(dir string) error {
	err := WithFile(filepath.Join(dir, largeName), os.O_RDONLY, func(f *os.File) error {
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	})
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// fuseRoot returns the highest readable directory of the FUSE mount that holds dir, or "" on another file system.
func fuseRoot(dir string) string {
	var space unix.Statfs_t
	var here, above unix.Stat_t
	if unix.Statfs(dir, &space) != nil || space.Type != unix.FUSE_SUPER_MAGIC {
		return ""
	}
	for ; unix.Stat(dir, &here) == nil; dir += "/.." { // the kernel resolves "..", so dir may hold symbolic links
		parent := dir + "/.."
		if unix.Stat(parent, &above) != nil || above.Dev != here.Dev || above.Ino == here.Ino || unix.Access(parent, unix.R_OK) != nil {
			break
		}
	}
	return dir
}

// Failed returns the number of rows that failed. A skipped row does not count.
func (r Report) Failed() (n int) {
	for _, row := range r.Rows {
		if row.Error != "" && !row.Skipped {
			n++
		}
	}
	return n
}

// String returns the report as a table. Each distinct error follows once, with a number that the rows refer to.
func (r Report) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s: a large file of %d MiB, %d small files of 4 KiB, a source tree of %d files\n\n",
		escape.Name(r.Dir), r.LargeBytes>>20, r.Files, r.Files)
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "WORKLOAD\tRESULT\tCACHE")
	var causes []string
	legend := ""
	for _, row := range r.Rows {
		result := row.Unit.Format(row.Value)
		if row.Error != "" {
			if !slices.Contains(causes, row.Error) {
				causes = append(causes, row.Error)
			}
			outcome := "failed"
			if row.Skipped {
				outcome = "skipped"
			}
			result = fmt.Sprintf("%s (%d)", outcome, slices.Index(causes, row.Error)+1)
		}
		if row.Cache != "" {
			legend = "\n" + cacheLegend
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", row.Title, result, cmp.Or(row.Cache, "-"))
	}
	_ = table.Flush() // a strings.Builder does not fail
	text.WriteString(legend)
	if len(causes) > 0 {
		text.WriteString("\n")
	}
	for i, cause := range causes {
		fmt.Fprintf(&text, "(%d) %s\n", i+1, escape.Text(cause))
	}
	return text.String()
}
