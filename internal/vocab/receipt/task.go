package receipt

import "context"

// Task is the id of the thread that has sent a request. It is 0 if that is unknown, as for another pid namespace.
type Task uint32

// TaskKey is the key under which the context of a kernel's request has its Task.
type TaskKey struct{}

// TaskOf returns the Task of the request that ctx belongs to.
func TaskOf(ctx context.Context) Task {
	t, _ := ctx.Value(TaskKey{}).(Task)
	return t
}

// Is reports whether both are known to be the same thread.
func (t Task) Is(other Task) bool { return t != 0 && t == other }
