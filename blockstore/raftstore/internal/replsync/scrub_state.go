package replsync

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/wal"
)

const (
	scrubFileName = "scrub.json"
	scrubMagic    = "dfs-scrub"
	scrubVersion  = 1
)

// scrubState is the content of scrub.json.
type scrubState struct {
	Position scrubPosition `json:"position,omitzero"` // of the background round; zero between rounds
	LastEnd  time.Time     `json:"last_end,omitzero"` // of the last full round
	Error    string        `json:"error,omitempty"`   // stays until a round ends without one
	Lost     []wal.Addr    `json:"lost,omitempty"`    // see lostBlocks; never changed in place
}

// scrubPosition says how far a round has come.
type scrubPosition struct {
	After  *blockstore.ChunkID `json:"after"`  // nil at the beginning
	Failed uint64              `json:"failed"` // blocks that the round could not repair so far
}

// dueIn returns the time until the background scrub has work. A round that ended in the future does not count.
func (s scrubState) dueIn(pause time.Duration) time.Duration {
	if s.Position.After != nil || s.LastEnd.After(time.Now()) {
		return 0
	}
	return max(0, time.Until(s.LastEnd.Add(pause)))
}

// scrubFile keeps the scrub's state across restarts. Losing the file only repeats work, so its errors are just logged.
type scrubFile struct {
	dir string
	log *slog.Logger

	changing sync.Mutex // held over a write; readers do not wait for the disk
	current  atomic.Pointer[scrubState]
}

func loadScrubFile(dir string, log *slog.Logger) *scrubFile {
	var state scrubState
	b, err := hostfile.ReadSmall(filepath.Join(dir, scrubFileName))
	if err == nil {
		err = jsonfile.Decode(b, scrubMagic, scrubVersion, &state)
	}
	if err != nil && !os.IsNotExist(err) {
		log.Warn("cannot read the scrub's position; starting a new round", "file", scrubFileName, "err", err)
		state = scrubState{}
	}
	f := &scrubFile{dir: dir, log: log}
	f.current.Store(&state)
	return f
}

func (f *scrubFile) get() scrubState { return *f.current.Load() }

// update changes the state and stores it.
func (f *scrubFile) update(change func(*scrubState)) {
	f.changing.Lock()
	defer f.changing.Unlock()
	state := f.get()
	if change(&state); reflect.DeepEqual(state, f.get()) {
		return
	}
	f.current.Store(&state)
	b, err := jsonfile.Encode(scrubMagic, scrubVersion, state)
	if err == nil {
		err = durable.WriteFile(f.dir, scrubFileName, b)
	}
	if err != nil {
		f.log.Warn("cannot store the scrub's position", "file", scrubFileName, "err", err)
	}
}
