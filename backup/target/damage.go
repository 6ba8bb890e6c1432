package target

import (
	"context"
	stderrors "errors"
	"slices"
	"time"
)

// ambiguous marks a failed read that a damaged object and a failing server would both explain.
type ambiguous struct{ error }

func (a ambiguous) Unwrap() error { return a.error }

// streak counts consecutive ambiguous failures of one read, after each of which another object was readable.
type streak struct {
	count int
	start time.Time
}

// provesDamage adds the result of a read to its streak, and reports whether the object is to blame. The streak must
// last a twelfth of the patience, but only once for each object: a restore tries every frame of a damaged pack.
func (r *retrying) provesDamage(ctx context.Context, name string, result error, s *streak) bool {
	const failuresMin = 3
	if _, ok := stderrors.AsType[ambiguous](result); !ok || !r.readsAnother(ctx, name) {
		*s = streak{}
		return false
	}
	if s.count == 0 {
		s.start = time.Now()
	}
	s.count++
	if s.count < failuresMin {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(s.start) >= r.patience/12 {
		r.damaged[name] = true
	}
	return r.damaged[name]
}

// readsAnother reports whether some other object at the top can be read. A repository has its two configs there.
func (r *retrying) readsAnother(ctx context.Context, name string) bool {
	const triesMax = 3
	others, err := r.inner.List(ctx, ".")
	if err != nil {
		return false
	}
	others = slices.DeleteFunc(others, func(o Object) bool { return o.Dir || o.Size == 0 || o.Name == name })
	return slices.ContainsFunc(others[:min(len(others), triesMax)], func(o Object) bool {
		_, err := r.inner.Get(ctx, o.Name, 0, 1)
		return err == nil
	})
}
