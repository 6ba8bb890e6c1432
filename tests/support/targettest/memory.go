package targettest

import (
	"bytes"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/backup/target"
	"dfs/internal/base/errors"
)

// Memory is a target in memory. The zero value is empty.
type Memory struct {
	Capacity int // bytes; 0: no limit

	mu      sync.Mutex
	objects map[string]object
	bytes   int
}

var _ target.Target = (*Memory)(nil)

type object struct {
	data     []byte
	modified time.Time
}

// Clone returns an independent copy.
func (m *Memory) Clone() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Memory{objects: maps.Clone(m.objects), bytes: m.bytes}
}

// Names returns the objects whose names start with prefix, in order.
func (m *Memory) Names(prefix string) []string {
	names := slices.Sorted(maps.Keys(m.Clone().objects))
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// Bytes returns the size of all objects.
func (m *Memory) Bytes() int { return m.Clone().bytes }

// Age makes every object older.
func (m *Memory) Age(by time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, o := range m.objects {
		m.objects[name] = object{o.data, o.modified.Add(-by)}
	}
}

// Put implements target.Target.
func (m *Memory) Put(ctx context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Capacity > 0 && m.bytes+len(data) > m.Capacity {
		return errors.New(errors.KindNoSpace, "the target is full")
	}
	if m.objects == nil {
		m.objects = map[string]object{}
	}
	m.bytes += len(data) - len(m.objects[name].data)
	m.objects[name] = object{bytes.Clone(data), time.Now()}
	return ctx.Err()
}

// Get implements target.Target.
func (m *Memory) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o, ok := m.objects[name]
	if !ok {
		return nil, errors.Of(errors.KindNotExist)
	}
	size := int64(len(o.data))
	return bytes.Clone(o.data[min(offset, size):min(offset+length, size)]), ctx.Err()
}

// List implements target.Target.
func (m *Memory) List(ctx context.Context, dir string) ([]target.Object, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	found, prefix := map[string]target.Object{}, strings.TrimPrefix(dir+"/", "./")
	for name, o := range m.objects {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			base, _, isDir := strings.Cut(rest, "/")
			found[base] = target.Object{Name: path.Join(dir, base), Dir: isDir, Size: int64(len(o.data)), Modified: o.modified}
		}
	}
	return slices.Collect(maps.Values(found)), ctx.Err()
}

// Delete implements target.Target.
func (m *Memory) Delete(ctx context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bytes -= len(m.objects[name].data)
	delete(m.objects, name)
	return ctx.Err()
}

// Close implements target.Target.
func (*Memory) Close() {}

// Hooked passes each call of a target through a function, which may fail, delay or count the call.
type Hooked struct {
	target.Target
	Hook func(method, name string, call func() error) error
}

// Put implements target.Target.
func (h Hooked) Put(ctx context.Context, name string, data []byte) error {
	return h.Hook("Put", name, func() error { return h.Target.Put(ctx, name, data) })
}

// Get implements target.Target.
func (h Hooked) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = h.Hook("Get", name, func() (err error) {
		data, err = h.Target.Get(ctx, name, offset, length)
		return err
	})
	return data, err
}

// List implements target.Target.
func (h Hooked) List(ctx context.Context, dir string) (list []target.Object, err error) {
	err = h.Hook("List", dir, func() (err error) {
		list, err = h.Target.List(ctx, dir)
		return err
	})
	return list, err
}

// Delete implements target.Target.
func (h Hooked) Delete(ctx context.Context, name string) error {
	return h.Hook("Delete", name, func() error { return h.Target.Delete(ctx, name) })
}
