package snaprestore

import (
	"context"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/pool/filemap"
	"dfs/wal"
)

// applyLast makes the step that sets the attributes.
func (r *Restorer) applyLast(ctx context.Context, file restoring.Version, step restoring.Step) (err error) {
	if step.Xattrs, err = r.old.xattrs(ctx, step.Old); err != nil {
		return err
	}
	step.IsLast = true
	return r.live.Apply(ctx, file, step)
}

// restorePieces gives a file with the old number the old contents and attributes. now is nil for a draft.
func (j *fileJob) restorePieces(ctx context.Context, file restoring.Version, now *layout.Inode, at restoring.Name) error {
	step := restoring.Step{Old: j.inode, At: at, Contents: true, IsFirst: true}
	cost := 0
	err := j.eachDifference(ctx, j.inode, now, func(p, _ restoring.Piece) (err error) {
		last := len(step.Pieces) - 1
		beginsPage := last < 0 || filemap.Block(step.Pieces[last].Number) != filemap.Block(p.Number)
		if cost += p.Cost(beginsPage); cost > restoring.StepBytesMax {
			if step.IsFirst && now != nil {
				if err := j.readAllSteps(ctx, now); err != nil {
					return err
				}
				j.notice(j.todo[0].path(), "is restored in several steps; after an interruption it is a mix that "+
					"only root can open, until the command is run again")
			}
			if err := j.live.Apply(ctx, file, step); err != nil {
				return err
			}
			step.Pieces, step.IsFirst = nil, false
			cost = p.Cost(true)
		}
		p.Data, err = j.old.read(ctx, j.inode, p.Number, p.Stored)
		step.Pieces = append(step.Pieces, p)
		return err
	})
	if err == nil {
		err = j.applyLast(ctx, file, step)
	}
	if isMixed := err != nil && !step.IsFirst && now != nil; isMixed {
		return mixedError{err}
	}
	return err
}

// readAllSteps reads what the steps will need, so that damage in a later step cannot leave a mix.
func (j *fileJob) readAllSteps(ctx context.Context, now *layout.Inode) error {
	return j.eachDifference(ctx, j.inode, now, func(p, _ restoring.Piece) error {
		_, err := j.old.read(ctx, j.inode, p.Number, p.Stored)
		return err
	})
}

// copyInto gives a draft the old contents and attributes. Holes stay holes, and so does space that fallocate reserved.
func (j *fileJob) copyInto(ctx context.Context, draft restoring.Draft) error {
	if j.inode.IsRegular() {
		if err := j.copyData(ctx, draft); err != nil {
			return err
		}
	}
	return j.applyLast(ctx, restoring.Version{Ino: draft.Ino}, restoring.Step{Old: j.inode})
}

func (j *fileJob) copyData(ctx context.Context, draft restoring.Draft) error {
	old, handle := j.inode, fs.Handle(draft.Handle)
	var written uint64 // the end of the last write
	err := j.eachDifference(ctx, old, nil, func(p, _ restoring.Piece) error {
		data, err := j.old.read(ctx, old, p.Number, hasData(p))
		if err != nil {
			return err
		}
		for _, span := range spansOf(old.Ino, p.Number, hasData(p)) {
			off := span.Block * wal.BlockSize
			if off >= old.Size {
				break
			}
			run := data[:min(span.Count*wal.BlockSize, old.Size-off)]
			if _, err := j.server.Write(ctx, handle, run, off, fs.WriteOptions{Kind: fs.IODirect, Position: fs.AtOffset}); err != nil {
				return err
			}
			data, written = data[len(run):], off+uint64(len(run))
		}
		return nil
	})
	if err == nil && written < old.Size {
		_, err = j.server.SetAttr(ctx, nil, fs.Ino(draft.Ino), handle, fs.SetAttr{Size: &old.Size})
	}
	return err
}
