package quota

import (
	"cmp"
	"fmt"
)

// BlockSize is the unit of Amount.Blocks, in bytes.
const BlockSize = 4096

// Report describes one quota. A limit of 0 limits nothing.
type Report struct {
	Inode      uint64 `json:"inode"`
	Path       string `json:"path"` // "" if it is unknown, or hidden from the caller
	UsedBytes  uint64 `json:"used_bytes"`
	LimitBytes uint64 `json:"limit_bytes"`
	UsedFiles  uint64 `json:"used_files"`
	LimitFiles uint64 `json:"limit_files"`
	Counting   bool   `json:"counting"` // the use is still incomplete
}

// Name returns the path, or else the inode number.
func (r Report) Name() string { return cmp.Or(r.Path, fmt.Sprintf("inode %d", r.Inode)) }

// Reports describes all quotas, without their paths and in no order.
func (l *Ledger) Reports() (list []Report) {
	used := l.Used()
	for id, t := range l.Trees {
		if use := used[id].Positive(); !t.Limit.IsZero() {
			list = append(list, Report{Inode: id, Counting: l.Counting(id),
				UsedBytes: uint64(use.Blocks) * BlockSize, LimitBytes: uint64(t.Limit.Blocks) * BlockSize,
				UsedFiles: uint64(use.Files), LimitFiles: uint64(t.Limit.Files)})
		}
	}
	return list
}
