package fileconn

import (
	"context"

	"dfs/internal/base/errors"
)

// Files that were closed while the node on which they are open was not in use. The node keeps them, and their locks, for as long as it keeps
// the client: they are closed there if the client comes back.

// leftOpen is one of them.
type leftOpen struct {
	o      *Open
	number uint64
}

// arrivedLocked notes the incarnation of a, under which files may be left from now on: those of an older one of that node are gone with it.
func (c *Conn) arrivedLocked(a *Attachment) {
	if before := c.visited[a.Addr]; before != a.Incarnation {
		delete(c.left, before)
		c.visited[a.Addr] = a.Incarnation
	}
	if _, known := c.left[a.Incarnation]; !known {
		c.left[a.Incarnation] = nil
	}
}

func (c *Conn) leaveLocked(incarnation string, o *Open, number uint64) {
	if files, known := c.left[incarnation]; known {
		c.left[incarnation] = append(files, leftOpen{o, number})
	}
}

// leaveOthers leaves the file, which is closed, on all nodes but the one in use, and returns its number there: 0 if it is not open there.
func (o *Open) leaveOthers() (used *Attachment, number uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	if a := o.c.current; a != nil && !a.isDead() {
		used = a
	}
	for incarnation, n := range o.asked {
		if o.numbers[incarnation] == 0 {
			o.numbers[incarnation] = n
		}
	}
	for incarnation, n := range o.numbers {
		if used != nil && incarnation == used.Incarnation {
			number = n
		} else {
			o.c.leaveLocked(incarnation, o, n)
		}
	}
	return used, number
}

// leave leaves the number of a closed file on the node of a, which failed. If the client is back there already, it returns its new attachment instead.
func (o *Open) leave(a *Attachment, number uint64) *Attachment {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	if now := o.c.current; now != nil && now != a && now.Incarnation == a.Incarnation {
		return now
	}
	o.c.leaveLocked(a.Incarnation, o, number)
	return nil
}

// closeLeft closes what was left on the node of a.
func (c *Conn) closeLeft(a *Attachment) {
	defer close(a.tidy)
	c.mu.Lock()
	files := c.left[a.Incarnation]
	c.left[a.Incarnation] = nil
	c.mu.Unlock()
	for _, f := range files {
		_ = f.o.release(context.Background(), a, f.number, false) // it is left again if the node fails
	}
}

// AwaitTidy waits until the files that were left open on the node are closed, or ctx ends. A POSIX lock that is set before would go with one of them.
func (a *Attachment) AwaitTidy(ctx context.Context) error {
	select {
	case <-a.tidy:
		return nil
	case <-ctx.Done():
		return errors.New(errors.KindOf(ctx.Err()), "waiting for %s to close files: %w", a.Addr, ctx.Err())
	}
}
