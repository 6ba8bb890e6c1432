package copytree

import (
	"io"
	"os"
	"sync"

	"dfs/internal/base/errors"
)

const (
	// stepsMax bounds the copies in progress. A client has at most 64 changes in progress, and the walk needs one.
	stepsMax = 63
	// smallFileBytesMax is the size of the largest file that is copied in the background.
	smallFileBytesMax = 256 << 10
	// spareBytes of a buffer show whether a file is longer than its size, as those in /proc are.
	spareBytes = 512
)

// pipeline lets the walk run ahead of the copies. The cluster replies to a change only after a commit, and concurrent
// changes share one.
//
// Only a copy to a new name runs in the background, because an existing name may be a link to another target. Any
// other copy waits for all earlier ones. Only the walk's goroutine uses the queue and writes messages.
type pipeline struct {
	queue   []step
	workers sync.WaitGroup
	stopped error // ends the whole copy
}

// step is the end of one entry's copy. Steps are finished in the order of the walk.
type step struct {
	from   Path
	finish func() error
}

// startEntry copies one entry of a directory, or queues a step that reports the result later.
func (c *copier) startEntry(from, to Path, inNewDir bool) error {
	info, err := from.lstat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		finish, err := c.startDir(from, to, info, inNewDir)
		if err != nil {
			return err
		}
		return c.enqueue(step{from, finish})
	}
	keepsLinks := c.Archive && statOf(info).Nlink > 1
	if info.Size() <= smallFileBytesMax && !keepsLinks && (inNewDir || isAbsent(to)) {
		return c.enqueue(c.copyInBackground(from, to, info))
	}
	if err := c.finishSteps(0); err != nil {
		return err
	}
	return c.copy(from, to, info)
}

func isAbsent(p Path) bool {
	_, err := p.lstat()
	return errors.Is(err, errors.KindNotExist)
}

func (c *copier) copyInBackground(from, to Path, info os.FileInfo) step {
	worker := &copier{Options: c.Options, ctx: c.ctx, buf: make([]byte, info.Size()+spareBytes), expectsNew: true}
	worker.Messages = io.Discard
	result := make(chan error, 1)
	c.pipeline.workers.Go(func() { result <- worker.copy(from, to, info) })
	return step{from, func() error {
		err := <-result
		if err == nil && info.Mode().IsRegular() {
			newProgress(c.Messages, info).end(nil)
		}
		return err
	}}
}

func (c *copier) enqueue(s step) error {
	c.pipeline.queue = append(c.pipeline.queue, s)
	return c.finishSteps(stepsMax - 1)
}

// finishSteps finishes the oldest steps until at most keep remain. It returns an error that ends the whole copy.
func (c *copier) finishSteps(keep int) error {
	p := &c.pipeline
	for p.stopped == nil && len(p.queue) > keep {
		s := p.queue[0]
		p.queue = p.queue[1:]
		p.stopped = c.skipOrStop(s.from, s.finish())
	}
	return p.stopped
}

// reportInOrder is skipOrStop after the reports of all earlier entries.
func (c *copier) reportInOrder(from Path, err error) error {
	p := &c.pipeline
	if err != nil && c.finishSteps(0) != nil && c.ctx.Err() == nil {
		return p.stopped
	}
	p.stopped = c.skipOrStop(from, err)
	return p.stopped
}
