package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/check"
	"dfs/tests/harness"
)

// run is what the clients of one round share.
type run struct {
	w       *world
	dir     string // below every mount
	history *check.History
	stop    atomic.Bool
	done    atomic.Int64 // operations
	allowed atomic.Int64 // operations of each client, in a scripted round
	clients []*client
	ended   sync.WaitGroup

	answered time.Duration

	mu     sync.Mutex
	said   []string       // what is wrong whatever the order
	failed map[string]int // how often which kind of client got which error

	programs map[int]*client // by their pids
}

// behaviour is one kind of client.
type behaviour interface {
	// target returns what the client works on, and the flags with which it opens that.
	target() (name string, flags int)
	// step does one operation. Any error ends the use of the file.
	step(c *client) error
	// look reads what there is at the end.
	look(c *client) error
}

// client does one operation after the other through one mount.
type client struct {
	*run
	id       int
	what     behaviour
	mount    *harness.Mount
	r        *rand.Rand
	program  *program // nil: one must be started
	isOpen   bool
	failures int // of this program
	unsynced check.Unsynced
	// oldestUnsynced is the first operation since the last fsync, or nil.
	oldestUnsynced atomic.Pointer[check.Operation]

	steps     atomic.Int64
	successes atomic.Int64 // steps without an error
	sinceSync int          // steps
}

// clients makes the round's directory and starts one client of each kind on each mount.
func (w *world) clients(seed uint64) *run {
	w.t.Helper()
	s := &run{w: w, dir: fmt.Sprintf("round-%d", w.rounds), history: &check.History{}, failed: map[string]int{},
		programs: map[int]*client{}}
	m := w.mounts[0]
	must(w.t, os.Mkdir(m.Path(s.dir), 0o755))
	for _, name := range []string{"names", "existence"} {
		must(w.t, os.Mkdir(m.Path(s.dir, name), 0o755))
	}
	for name, size := range map[string]int64{"registers": registers * blockSize, "appends": 0, "counter": 8} {
		must(w.t, os.WriteFile(m.Path(s.dir, name), make([]byte, size), 0o644))
	}
	m.Sync()
	s.allowPhase()
	for i, m := range w.mounts {
		for k, what := range []behaviour{registersClient{}, appendsClient{}, existenceClient{}, namesClient{}, counterClient{byFcntl: seed%2 == 0}} {
			id := i*10 + k
			c := &client{run: s, id: id, what: what, mount: m, r: rand.New(rand.NewPCG(seed, uint64(id)+100))}
			s.clients = append(s.clients, c)
			s.ended.Go(c.work)
		}
	}
	return s
}

// warm waits until the clients have done so many operations in all.
func (s *run) warm(operations int64) {
	s.w.t.Helper()
	begun := time.Now()
	s.w.within(s, "the beginning of a round", begun, func() {
		for s.done.Load() < operations && !s.stop.Load() {
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// end ends the clients.
func (s *run) end(healed time.Time) {
	s.w.t.Helper()
	s.stop.Store(true)
	s.w.within(s, "the clients' last operation", time.Now(), s.ended.Wait)
	if took := time.Since(healed); took > 2*healWait && onTime() && !s.w.untimed {
		s.w.t.Errorf("the clients ended %v after healing", took)
	}
}

func (s *run) wrong(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.said = append(s.said, fmt.Sprintf(format, args...))
}

func (s *run) bad() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.said
}

// work goes on until the round ends; it ends with an fsync and a look.
func (c *client) work() {
	defer c.endProgram()
	for !c.stop.Load() {
		if !c.mayStep() || !c.opened() {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		next := c.what.step
		c.sinceSync++
		if c.r.IntN(6) == 0 || c.w.scripted && c.sinceSync > unsyncedMax {
			next = (*client).sync
		}
		err := next(c)
		c.steps.Add(1)
		c.done.Add(1)
		if err != nil {
			c.fail(err)
			continue
		}
		c.successes.Add(1)
		time.Sleep(time.Duration(c.r.IntN(20)) * time.Millisecond)
	}
	for tries := 0; ; tries++ {
		var err error
		if !c.opened() {
			err = errors.New("its file cannot be opened")
		} else if err = c.sync(); err == nil {
			err = c.what.look(c)
		}
		if err == nil {
			return
		}
		if tries == 5 {
			c.wrong("client %d can do nothing after the faults: %v", c.id, err)
			return
		}
		c.fail(err)
		time.Sleep(50 * time.Millisecond)
	}
}

func (c *client) mayStep() bool { return !c.w.scripted || c.steps.Load() < c.allowed.Load() }

// opened opens the file if it is not open.
func (c *client) opened() bool {
	if c.program == nil {
		p, err := startProgram()
		if err != nil {
			c.wrong("client %d cannot start its program: %v", c.id, err)
			return false
		}
		c.program = p
		c.failures = 0
		c.mu.Lock()
		c.programs[p.cmd.Process.Pid] = c
		c.mu.Unlock()
	}
	if !c.isOpen {
		name, flags := c.what.target()
		c.isOpen = c.program.do(call{Kind: callOpen, Name: c.mount.Path(c.dir, name), Flags: flags}) == nil
	}
	return c.isOpen
}

// endProgram closes the file too.
func (c *client) endProgram() {
	if c.program == nil {
		return
	}
	if err := c.program.end(); err != nil {
		c.wrong("the program of client %d: %v", c.id, err)
	}
	c.program = nil
	c.isOpen = false
}

// mayBeOvertaken reports whether a mount may refuse the client's program until it ends.
func (c *client) mayBeOvertaken() bool { return c.what == registersClient{} }

// sync makes durable what was done, as the mount says.
func (c *client) sync() error {
	if err := c.program.do(call{Kind: callSync}); err != nil {
		return err
	}
	c.unsynced.Kept()
	c.oldestUnsynced.Store(nil)
	c.sinceSync = 0
	return nil
}

// fail notes an error, after which anything since the last fsync may be lost.
func (c *client) fail(err error) {
	if no, is := errors.AsType[unix.Errno](err); is {
		c.mu.Lock()
		c.failed[fmt.Sprintf("%T %s", c.what, unix.ErrnoName(no))]++
		c.mu.Unlock()
	}
	c.unsynced.Lost()
	if c.isOpen {
		_ = c.program.do(call{Kind: callClose})
		c.isOpen = false
	}
	c.failures++
	if c.failures > 1 && c.mayBeOvertaken() { // so the program has had one chance to go on after a fence
		c.endProgram()
	}
	// Each failed call stays undecided in the history, and hundreds of them are too many to judge.
	for errors.Is(err, unix.ENOSPC) && c.w.disksFull.Load() && c.w.t.Context().Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
}

// readAll reads exactly so many bytes.
func (c *client) readAll(offset int64, size int) ([]byte, error) {
	b, err := c.program.call(call{Kind: callReadAt, Offset: offset, Size: size})
	if err == nil && len(b) < size {
		err = io.EOF
	}
	return b, err
}

// do does an operation: f returns its answer. Errors that are answers are turned into one by f.
func (c *client) do(in check.Input, f func() (check.Output, error)) error {
	o := c.history.Begin(c.id, in)
	c.oldestUnsynced.CompareAndSwap(nil, o)
	out, err := f()
	if err != nil {
		o.Unknown() // of a read that is as good as nothing
		return err
	}
	o.Done(out)
	c.unsynced.Add(o)
	return nil
}

// value is one that nobody wrote before.
func (c *client) value() uint64 { return c.w.values.Add(1) }

// registersClient writes and reads blocks of one file.
type registersClient struct{}

const (
	registers = 4
	blockSize = 4096
)

func (registersClient) target() (string, int) { return "registers", os.O_RDWR }

func (registersClient) step(c *client) error {
	k := c.r.Int64N(registers)
	if c.r.IntN(2) == 0 {
		return readRegister(c, k)
	}
	v := c.value()
	return c.do(check.Input{Kind: check.Write, Key: fmt.Sprintf("block %d", k), Value: v}, func() (check.Output, error) {
		return check.Output{OK: true}, c.program.do(call{Kind: callWriteAt, Data: filled(v), Offset: k * blockSize})
	})
}

func (registersClient) look(c *client) error {
	for k := range int64(registers) {
		if err := readRegister(c, k); err != nil {
			return err
		}
	}
	return nil
}

func readRegister(c *client, k int64) error {
	return c.do(check.Input{Kind: check.Read, Key: fmt.Sprintf("block %d", k)}, func() (check.Output, error) {
		b, err := c.readAll(k*blockSize, blockSize)
		if err != nil {
			return check.Output{}, err
		}
		v := binary.LittleEndian.Uint64(b)
		if string(b) != string(filled(v)) {
			c.wrong("a block is torn: it begins with %d, but does not go on with it", v)
		}
		return check.Output{Value: v}, nil
	})
}

func filled(v uint64) []byte {
	b := make([]byte, 0, blockSize)
	for len(b) < blockSize {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

// appendsClient appends to a file and reads it whole.
type appendsClient struct{}

func (appendsClient) target() (string, int) { return "appends", os.O_RDWR | os.O_APPEND }

func (a appendsClient) step(c *client) error {
	if c.r.IntN(2) == 0 {
		return a.look(c)
	}
	v := c.value()
	return c.do(check.Input{Kind: check.Append, Value: v}, func() (check.Output, error) {
		return check.Output{OK: true}, c.program.do(call{Kind: callWrite, Data: fmt.Appendf(nil, "%d ", v)})
	})
}

func (appendsClient) look(c *client) error {
	return c.do(check.Input{Kind: check.ReadAll}, func() (check.Output, error) {
		b, err := c.program.call(call{Kind: callReadAt, Size: 1 << 20})
		return check.Output{Text: string(b)}, err
	})
}

// existenceClient creates files exclusively and removes them.
type existenceClient struct{}

func (existenceClient) target() (string, int) { return "existence", os.O_RDONLY }

var fewNames = []string{"x", "y", "z"}

func (existenceClient) step(c *client) error {
	name := fewNames[c.r.IntN(len(fewNames))]
	switch c.r.IntN(3) {
	case 0:
		return c.do(check.Input{Kind: check.Create, Key: name}, func() (check.Output, error) {
			return answered(c.program.do(call{Kind: callCreate, Name: name}), unix.EEXIST)
		})
	case 1:
		return c.do(check.Input{Kind: check.Remove, Key: name}, func() (check.Output, error) {
			return answered(c.program.do(call{Kind: callUnlink, Name: name}), unix.ENOENT)
		})
	}
	return statName(c, name)
}

func (existenceClient) look(c *client) error {
	for _, name := range fewNames {
		if err := statName(c, name); err != nil {
			return err
		}
	}
	return nil
}

func statName(c *client, name string) error {
	return c.do(check.Input{Kind: check.Stat, Key: name}, func() (check.Output, error) {
		return answered(c.program.do(call{Kind: callStat, Name: name}), unix.ENOENT)
	})
}

// answered makes an answer of an error: no is one that says no.
func answered(err, no error) (check.Output, error) {
	if errors.Is(err, no) {
		return check.Output{}, nil
	}
	return check.Output{OK: err == nil}, err
}

// namesClient makes, renames, removes and reads symbolic links, which are made with their content in one operation.
type namesClient struct{}

func (namesClient) target() (string, int) { return "names", os.O_RDONLY }

func (namesClient) step(c *client) error {
	i := c.r.IntN(len(fewNames))
	name, other := fewNames[i], fewNames[(i+1+c.r.IntN(len(fewNames)-1))%len(fewNames)]
	switch c.r.IntN(5) {
	case 0, 1:
		v := c.value()
		return c.do(check.Input{Kind: check.Symlink, To: name, Value: v}, func() (check.Output, error) {
			return answered(c.program.do(call{Kind: callSymlink, Name: name, Other: fmt.Sprint(v)}), unix.EEXIST)
		})
	case 2:
		return c.do(check.Input{Kind: check.Rename, Text: name, To: other}, func() (check.Output, error) {
			err := c.program.do(call{Kind: callRename, Name: name, Other: other})
			if errors.Is(err, unix.ESTALE) { // which the mount means for the kernel alone
				c.wrong("client %d: rename %s %s: %v", c.id, name, other, err)
			}
			return answered(err, unix.ENOENT)
		})
	case 3:
		return c.do(check.Input{Kind: check.Unlink, To: name}, func() (check.Output, error) {
			return answered(c.program.do(call{Kind: callUnlink, Name: name}), unix.ENOENT)
		})
	}
	return readName(c, name)
}

func (namesClient) look(c *client) error {
	for _, name := range fewNames {
		if err := readName(c, name); err != nil {
			return err
		}
	}
	return nil
}

func readName(c *client, name string) error {
	return c.do(check.Input{Kind: check.Readlink, To: name}, func() (check.Output, error) {
		b, err := c.program.call(call{Kind: callReadlink, Name: name, Size: 64})
		if errors.Is(err, unix.ENOENT) {
			return check.Output{}, nil
		}
		if err != nil {
			return check.Output{}, err
		}
		var v uint64
		if _, err := fmt.Sscan(string(b), &v); err != nil {
			c.wrong("the target of a symbolic link is %q", b)
		}
		return check.Output{Value: v}, nil
	})
}

// counterClient adds one to a number in a file under a lock of that file. Whoever loses the lock with the lease must get
// an error from the same descriptor, so no number is given twice.
type counterClient struct{ byFcntl bool }

func (counterClient) target() (string, int) { return "counter", os.O_RDWR }

func (k counterClient) lock(c *client, lock bool) error {
	how, kind := unix.LOCK_EX, unix.F_WRLCK
	if !lock {
		how, kind = unix.LOCK_UN, unix.F_UNLCK
	}
	if k.byFcntl {
		return c.program.do(call{Kind: callFcntlLock, Flags: kind})
	}
	return c.program.do(call{Kind: callFlock, Flags: how})
}

func (k counterClient) step(c *client) error {
	if err := k.lock(c, true); err != nil {
		return err
	}
	o := c.history.Begin(c.id, check.Input{Kind: check.Increment})
	b, err := c.readAll(0, 8)
	if err != nil {
		o.Void()
		return err
	}
	n := binary.LittleEndian.Uint64(b)
	time.Sleep(time.Duration(c.r.IntN(3)) * time.Millisecond)
	if err := c.program.do(call{Kind: callWriteAt, Data: binary.LittleEndian.AppendUint64(nil, n+1)}); err != nil {
		o.Unknown()
		return err
	}
	o.Done(check.Output{Value: n})
	c.unsynced.Add(o)
	if c.r.IntN(2) == 0 {
		if err := c.sync(); err != nil {
			return err
		}
	}
	return k.lock(c, false)
}

func (counterClient) look(*client) error { return nil }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
