package rescue

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/base/loglimit"
	"dfs/internal/vocab/away"
)

// Spool carries a Rescuer's files from a mount that ends to the next one, in bundles of package unsent. It deletes a
// bundle only when all that it holds is durable in its own cluster, or in a newer bundle. So a crash during the rescue
// costs nothing, but some files may get a second copy. It is safe for concurrent use.
type Spool struct {
	r    *Rescuer
	opts away.UnsentOptions

	mayHaveCopy atomic.Bool // changes under mu

	mu       sync.Mutex
	origin   unsent.Origin
	secret   []byte // only the store has it
	loaded   []*loadedBundle
	passed   map[string]bool // the paths of the bundles that need no second look
	reported map[string]bool // those of unreadable ones
	hasSaved bool
	copy     provisional
}

// loadedBundle is a locked bundle whose files the Rescuer has got.
type loadedBundle struct {
	*unsent.Bundle
	losses          map[string]*loss
	bytes           int64 // of memory
	hasRestrictions bool
	hasDamage       bool
}

func (b *loadedBundle) has(f *file) bool { return b.losses[f.loss.name] == f.loss }

// NewSpool returns a Spool that has loaded nothing.
func NewSpool(r *Rescuer, opts away.UnsentOptions) *Spool {
	return &Spool{r: r, opts: opts, passed: map[string]bool{}, reported: map[string]bool{}}
}

// Load gives the Rescuer the bundles of a file system that no other mount has taken. Once they take as much memory as
// the Rescuer's own files may, it leaves the others for a later call. secret is the file system's, for encrypted bundles.
func (s *Spool) Load(fileSystem string, secret []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.secret = secret
	if origin := (unsent.Origin{Cluster: s.opts.Cluster(), FileSystem: fileSystem}); origin != s.origin {
		s.origin = origin
		clear(s.passed)
	}
	unsent.RemoveDrafts(s.opts.LoadFrom)
	for _, e := range unsent.List(s.opts.LoadFrom) {
		if s.hasSaved || s.loadedBytes() >= s.r.HeldBytesMax {
			return
		}
		if e.IsDamaged || s.passed[e.Path] || slices.Contains(e.CopiedTo, s.origin.Cluster) {
			continue
		}
		if b := s.take(e); b != nil {
			s.passed[e.Path] = true
			s.loaded = append(s.loaded, s.read(b))
		}
	}
}

func (s *Spool) loadedBytes() (sum int64) {
	for _, b := range s.loaded {
		sum += b.bytes
	}
	return sum
}

// take opens and locks a bundle, or returns nil.
func (s *Spool) take(e unsent.Entry) *unsent.Bundle {
	b, err := e.Open(s.secret)
	if err != nil {
		if !s.reported[e.Path] && !os.IsNotExist(err) {
			s.r.log.Warn("cannot read a bundle of unsent files: see dfs doctor", "bundle", e.Path, "cause", err)
		}
		s.reported[e.Path] = true
		return nil
	}
	if isForeign := !s.owns(b) && b.FileSystem != s.origin.FileSystem; isForeign || b.IsLocked {
		s.passed[e.Path] = true
	} else if b.Lock() == nil {
		return b
	}
	b.Close()
	return nil
}

// owns is false in a cluster that was restored or recovered from the bundle's own.
func (s *Spool) owns(b *unsent.Bundle) bool { return b.Cluster == s.origin.Cluster }

func (s *Spool) read(from *unsent.Bundle) *loadedBundle {
	b := &loadedBundle{Bundle: from, losses: map[string]*loss{}}
	var changes storedChanges
	if err := b.JSON(&changes); err != nil {
		b.hasDamage = true
		s.r.log.Error("a bundle is damaged: changes of permissions may be lost", "bundle", b.Path, "cause", err)
	}
	if from.IsRedone {
		changes.Restrictions = nil
	}
	if !s.owns(from) && len(changes.Restrictions) > 0 { // their inode numbers may belong to other files here
		s.r.log.Warn("changes of permissions are not repeated in a restored cluster", "files", len(changes.Restrictions))
		changes.Restrictions = nil
	}
	b.hasRestrictions = len(changes.Restrictions) > 0
	var files []*file
	for _, path := range b.Paths {
		f, err := readFile(b.Reader, b.losses)
		if err != nil {
			b.hasDamage = true
			s.logLost(path, errors.New(errors.KindCorrupt, "%s: %w", b.Path, err))
			continue
		}
		b.bytes += f.bytes
		f.bytes = 0 // the Rescuer must not become full within a session
		files = append(files, f)
	}
	s.r.log.Info("rescuing the files that an earlier mount could not send", "bundle", b.Path, "files", len(files))
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.r.restrictions = append(s.r.restrictions, changes.Restrictions...)
	for _, f := range files {
		s.r.hold(f)
	}
	return b
}

func (s *Spool) logLost(path string, cause error) {
	s.r.log.ErrorContext(loglimit.Exempt(context.Background()), "the unsent changes of a file are lost",
		"file", path, "cause", cause)
}

// HasLoaded reports whether Finish has anything to look at.
func (s *Spool) HasLoaded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.loaded) > 0
}

// FinishRestrictions keeps later mounts from repeating the restrictions of the loaded bundles, which may stay for long.
// The session has repeated them, and flush makes that durable. It calls flush only if there are any.
func (s *Spool) FinishRestrictions(flush func() error) error {
	s.mu.Lock()
	redone := slices.DeleteFunc(slices.Clone(s.loaded), func(b *loadedBundle) bool { return !b.hasRestrictions })
	s.mu.Unlock()
	if len(redone) == 0 {
		return nil
	}
	if err := flush(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasSaved {
		return nil
	}
	for _, b := range redone {
		b.hasRestrictions = false
		if err := b.NoteRedone(); err != nil {
			s.r.log.Warn("after a crash, the next mount may repeat old changes of permissions", "bundle", b.Path, "cause", err)
		}
	}
	return nil
}

// Finish retires the bundles that have no waiting file. The caller has made their restrictions durable.
func (s *Spool) Finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiting := s.r.files()
	var left []*loadedBundle
	for _, b := range s.loaded {
		if slices.ContainsFunc(waiting, b.has) {
			left = append(left, b)
			continue
		}
		s.retire(b)
		b.Close()
	}
	s.loaded = left
}

// retire keeps later mounts of this cluster from loading a bundle.
func (s *Spool) retire(b *loadedBundle) {
	var err error
	switch {
	case !s.owns(b.Bundle): // this may be a trial of a backup, while the bundle's own cluster lives
		err = b.NoteCopy(s.origin.Cluster)
	case b.hasDamage:
		err = b.SetAside()
	default:
		err = b.Remove()
	}
	if err != nil {
		s.r.log.Warn("a rescued bundle stays, so the next mount rescues it again", "bundle", b.Path, "cause", err)
	}
}

// Save writes what the Rescuer still holds to the disk, and logs each file that it loses. The last session must have
// stopped or ended. The Spool loads nothing afterwards.
func (s *Spool) Save() (left away.Unsent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasSaved = true
	s.r.holdPages()
	waiting := s.r.files()
	left = s.saveFresh(storedChanges{s.r.Restrictions()}, s.fresh(waiting))
	for _, b := range s.loaded {
		if mayHaveOnlyCopy := b.hasRestrictions && left.Failure != nil; !mayHaveOnlyCopy {
			s.shrink(b, slices.DeleteFunc(slices.Clone(waiting), func(f *file) bool { return !b.has(f) }))
		}
		b.Close()
	}
	s.loaded = nil
	return left
}

// fresh returns the files that no loaded bundle has. Small ones come first, for a disk that fills up.
func (s *Spool) fresh(files []*file) []*file {
	files = slices.Clone(files)
	for _, b := range s.loaded {
		files = slices.DeleteFunc(files, b.has)
	}
	slices.SortStableFunc(files, func(a, b *file) int { return cmp.Compare(a.bytes, b.bytes) })
	return files
}

// saveFresh writes the final bundle, which takes the place of the provisional copy. If that fails, the copy stays, and
// a second bundle gets what the copy lacks.
func (s *Spool) saveFresh(changes storedChanges, files []*file) (left away.Unsent) {
	var isOld bool
	isOld, left.Failure = s.renewCopy(changes, files)
	defer s.copy.Close()
	left.Bundle = s.copy.Path
	saved, lost := s.copy.split(files)
	if isOld {
		var rest written
		rest, left.Failure = s.write(unsent.Create, changes, lost)
		rest.Close()
		left.Bundle = s.opts.SaveTo
		saved = append(saved, rest.whole...)
		lost = lost[len(rest.whole):]
	}
	left.Saved, left.Lost = summary(saved), summary(lost)
	for _, f := range lost {
		s.logLost(f.path.String(), left.Failure)
	}
	return left
}

// shrink replaces a bundle by one with only its waiting files, so that the others get no second copy.
func (s *Spool) shrink(b *loadedBundle, waiting []*file) {
	if len(waiting) > 0 {
		if isUntouched := len(waiting) == len(b.Paths) && !b.hasRestrictions; isUntouched || !s.owns(b.Bundle) {
			return
		}
		smaller, err := s.write(unsent.Create, storedChanges{}, waiting)
		if err != nil {
			_ = smaller.Remove() // the old bundle has all of it
			smaller.Close()
			return
		}
		defer smaller.Close() // no mount loads it beside the old one
	}
	s.retire(b)
}

// written is a bundle that the Spool has made, and still holds. The zero value stands for none.
type written struct {
	unsent.Output
	whole        []*file // the first files, as far as they are whole and durable
	restrictions []Restriction
}

// write makes a bundle, unless there is nothing to save. After an error, its first files may still be whole and durable.
func (s *Spool) write(create func(dir string) (unsent.Output, error), changes storedChanges, files []*file) (written, error) {
	if len(files) == 0 && len(changes.Restrictions) == 0 {
		return written{}, nil
	}
	if s.opts.SaveTo == "" {
		return written{}, errors.New(errors.KindIO, "the mount has the option discard-unsent, or no state directory")
	}
	to, err := create(s.opts.SaveTo)
	if err != nil {
		return written{}, err
	}
	var secret []byte
	if s.opts.Encrypts != nil && s.opts.Encrypts() {
		secret = s.secret
	}
	whole, err := writeBundle(to, s.origin, secret, changes, files)
	if err := to.Sync(); err != nil {
		return written{Output: to, restrictions: changes.Restrictions}, err
	}
	return written{to, files[:whole], changes.Restrictions}, err
}

func summary(files []*file) away.Files {
	list := away.Files{Count: len(files)}
	for _, f := range files[:min(len(files), NamesMax)] {
		list.First = append(list.First, f.path.String())
	}
	return list
}
