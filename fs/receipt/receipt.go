// Package receipt tells a file server whether the kernel has applied a reply.
//
// The kernel applies a reply in the task that sent the request, once that task gets a CPU. That can be seconds after the
// reply was written. A mount can watch the task, so the context of each of its requests issues a Receipt.
package receipt

import "context"

// State says how far the task has come with its reply.
type State uint8

// The states of a reply.
const (
	// Pending: the reply is not written yet, or its task waits for a CPU.
	Pending State = iota
	// Blocked: the task has stored the reply's attributes, and waits uninterruptibly. It may be waiting for a locked
	// page that it is going to zero.
	Blocked
	// Applied: the task has finished with the reply. This state is final.
	Applied
)

// Receipt returns the state of the reply to one request. It never waits, but may read a file in /proc. It is safe for
// concurrent use.
type Receipt func() State

// Key is the key under which the context of a kernel's request has its Receipt.
type Key struct{}

// Of returns the Receipt of the request that ctx belongs to, or nil if ctx has none. Only the request's handler may call it.
func Of(ctx context.Context) Receipt {
	r, _ := ctx.Value(Key{}).(Receipt)
	return r
}

// Without returns ctx without its Receipt. A revoke waits for receipts, so a handler that may still wait for a lock
// must not have issued one.
func Without(ctx context.Context) context.Context { return context.WithValue(ctx, Key{}, nil) }
