package snaprestore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/space"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// Room is what a restore may fill.
type Room struct {
	Cluster space.Cluster // not checked if the store's capacity is 0
	// StoreGrows says that the store shares a file system with a pool disk, so that its capacity follows its use.
	StoreGrows bool
	Quotas     []quota.Report
}

// cost is the least that a change takes. It errs low, so that no restore is refused that could finish. A removal frees
// no space, because the snapshot of the present holds the file.
type cost struct {
	blocks      uint64 // in all
	storeBlocks uint64 // of those, the ones that stay in the store
	largeBlocks uint64 // of those, the ones that are written like a new large file
	charge      quota.Amount
}

// need is the sum of the costs of a run.
type need struct {
	cost
	charges map[string]quota.Amount // by the path of each quota that is checked
	copies  map[string]copies       // by reason

	replaced, kept string // the first file that gets other contents, and the first that stays as newer
}

// copies is the pooled files that are copied for one reason.
type copies struct {
	bytes uint64
	first string // path
}

func (n *need) add(c Change) {
	n.blocks += c.cost.blocks
	n.storeBlocks += c.cost.storeBlocks
	n.largeBlocks += c.cost.largeBlocks
	for at := c.Path; len(n.charges) > 0; at = path.Dir(at) {
		if sum, hasQuota := n.charges[at]; hasQuota {
			n.charges[at] = sum.Plus(c.cost.charge)
		}
		if at == "/" {
			break
		}
	}
	switch {
	case c.IsDir:
	case c.Action == Keep:
		n.kept = min(cmp.Or(n.kept, c.Path), c.Path)
	case c.Replaces && !c.OnlyAttributes:
		n.replaced = min(cmp.Or(n.replaced, c.Path), c.Path)
	}
	if c.Action == Copy {
		sum, isKnown := n.copies[c.Reason]
		if !isKnown || c.Path < sum.first {
			sum.first = c.Path
		}
		sum.bytes += c.Bytes
		n.copies[c.Reason] = sum
	}
}

// newDirCost is that of an empty directory.
var newDirCost = cost{blocks: 1, storeBlocks: 1, charge: quota.Amount{Blocks: 1, Files: 1}}

// refund is the cost of taking a name from an inode, which may be nil. It may have been the last name.
func refund(in *layout.Inode) cost { return cost{charge: quota.Amount{}.Minus(in.Charge().Use)} }

// costOf returns what a method takes for the file itself.
func (j *fileJob) costOf(m method) (c cost) {
	if m.keepsContents() {
		return c
	}
	old, data := j.inode, fsimage.StoredBlocks(j.inode)
	c.charge = old.Charge().Use
	switch m {
	case recreate:
		c.storeBlocks = 1 + old.MapPages
	case copyAnew:
		c.storeBlocks = 1
		data += old.Pooled - j.choice.zeros
		c.charge.Blocks -= int64(j.choice.zeros)
	default:
		now, _ := j.present.get(j.ino)
		c.charge = c.charge.Minus(now.Charge().Use)
	}
	c.blocks = c.storeBlocks + data
	if !old.Movable() {
		c.storeBlocks += data
	} else if m == copyAnew {
		c.largeBlocks = data
	}
	return c
}

// allocatedZeros counts the blocks that fallocate has reserved in a file, and that a copy leaves out. Below 4 MiB in
// the pool they are not worth another request, and count as data.
func (r *Restorer) allocatedZeros(ctx context.Context, old *layout.Inode) (blocks uint64, err error) {
	const pooledBlocksMin = 4 << 20 / wal.BlockSize
	if old.Pooled < pooledBlocksMin {
		return 0, nil
	}
	err = r.eachDifference(ctx, old, nil, func(p, _ restoring.Piece) error {
		blocks += uint64(p.Pointer.Zeros.Count())
		return nil
	})
	return min(blocks, old.Pooled), err
}

// CheckRoom rehearses the restore, and changes nothing. It fails with KindNoSpace or KindQuota if the restore does not
// fit, and with KindExist for Options.RefusesMix. Run then uses the rehearsal's choices, so no file is compared twice.
func (r *Restorer) CheckRoom(ctx context.Context, room Room) error {
	rehearsal := &Restorer{opt: r.opt, old: r.old, now: r.now, plan: r.plan, zeroed: r.zeroed}
	rehearsal.opt.Change = nil
	rehearsal.need = &need{charges: map[string]quota.Amount{}, copies: map[string]copies{}}
	for _, q := range room.Quotas {
		rehearsal.need.charges[q.Path] = quota.Amount{}
	}
	defer r.plan.forgetRun()
	if _, err := rehearsal.Run(ctx, nil); err != nil {
		return err
	}
	r.victims = rehearsal.victims
	if n := rehearsal.need; r.opt.RefusesMix && n.replaced != "" && n.kept != "" {
		return errors.New(errors.KindExist, "it would put old files, such as %q, beside newer ones, such as %q, which "+
			"can corrupt a database or an app\nto remove the newer files, add --delete; to keep them, add --keep-added",
			n.replaced, n.kept)
	}
	if r.opt.RefusesMix && rehearsal.need.replaced != "" {
		if err := r.checkLoneDatabase(ctx); err != nil {
			return err
		}
	}
	for _, q := range room.Quotas {
		if err := checkQuota(q, rehearsal.need.charges[q.Path]); err != nil {
			return err
		}
	}
	return rehearsal.need.checkSpace(room)
}

func checkQuota(q quota.Report, growth quota.Amount) error {
	const format = "the quota of %q allows %s, and the restore would take it to %s; " +
		"restore a smaller path, or raise the quota: dfs quota set %s %s"
	growth = growth.Positive()
	bytes, files := q.UsedBytes+uint64(growth.Blocks)*quota.BlockSize, q.UsedFiles+uint64(growth.Files)
	if growth.Blocks > 0 && q.LimitBytes > 0 && bytes > q.LimitBytes {
		return errors.New(errors.KindQuota, format, q.Path, parse.SizeText(q.LimitBytes), parse.SizeText(bytes),
			escape.ShellWord(q.Path), "--size SIZE")
	}
	if growth.Files > 0 && q.LimitFiles > 0 && files > q.LimitFiles {
		return errors.New(errors.KindQuota, format, q.Path, fmt.Sprint(q.LimitFiles, " files"), fmt.Sprint(files),
			escape.ShellWord(q.Path), "--files N")
	}
	return nil
}

func (n *need) checkSpace(room Room) error {
	refuse := func(blocks, free uint64, where, remedies string) error {
		return errors.New(errors.KindNoSpace, "the restore needs %s%s, and only %s are available%s\n"+
			"it can also be done in parts, with smaller paths, or once there is more room: see dfs status",
			parse.SizeText(blocks*wal.BlockSize), where, parse.SizeText(free*wal.BlockSize), remedies)
	}
	store, df := room.Cluster.Store, room.Cluster.DF()
	switch {
	case store.Capacity == 0:
	case n.largeBlocks > df.Available:
		return refuse(n.largeBlocks, df.Available, "", n.remedies())
	case n.storeBlocks > store.Free() && !room.StoreGrows:
		return refuse(n.storeBlocks, store.Free(), " in the store", "")
	case n.blocks > df.Free:
		return refuse(n.blocks, df.Free, "", n.remedies())
	}
	return nil
}

// remedies says how to avoid the copies, with a newline before each reason.
func (n *need) remedies() string {
	var text strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(n.copies)) {
		c := n.copies[reason]
		fmt.Fprintf(&text, "\n%s are copies of files such as %q, %s", parse.SizeText(c.bytes), c.first, remedyFor[reason])
	}
	return text.String()
}

var remedyFor = map[string]string{
	reasonNoRevival: "which need no room once the upgrade is finished: see dfs upgrade status",
	reasonOutside:   "which live on outside the path, as in a trash: move them back first",
	reasonRenamed:   "which live on under other names: move them back first",
	reasonNewer:     "whose newer versions have other names: move them back first",
	reasonOpen:      "which programs have open: stop those first",
}
