package filerpc

import (
	"context"
	"crypto/sha256"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// Changes that are done once: see package fs, replycache.go.

// Who is what stands for a client's secret name on disks.
func Who(client []byte) (who [16]byte) {
	sum := sha256.Sum256(client)
	copy(who[:], sum[:])
	return who
}

// OpenSession implements filepb.FilesServer.
func (s *Server) OpenSession(ctx context.Context, r *filepb.SessionRequest) (*filepb.SessionResponse, error) {
	if err := mayWrite(ctx); err != nil {
		return nil, err
	}
	f, err := s.fileSystem(ctx)
	old := fs.Ino(r.GetSession())
	if err == nil && old != 0 {
		if f, err = s.files(ctx, r.GetSession()); errors.Is(err, errors.KindStale) { // one of another cluster
			old = 0
			f, err = s.fileSystem(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	ino, generation, h, err := f.OpenSession(ctx, Who(clientKey(ctx, r.GetClient())), old)
	if err != nil {
		return nil, err
	}
	if err := s.keepSession(ctx, r.GetClient(), &handle{files: f, h: h}); err != nil {
		s.release([]*handle{{files: f, h: h}})
		return nil, err
	}
	return &filepb.SessionResponse{Session: uint64(ino), Generation: generation, OrdersWrites: true}, nil
}

// CloseSession implements filepb.FilesServer.
func (s *Server) CloseSession(ctx context.Context, r *filepb.SessionRequest) (*filepb.Empty, error) {
	f, err := s.files(ctx, r.GetSession())
	if err != nil {
		return nil, err
	}
	if err := f.CloseSession(ctx, Who(clientKey(ctx, r.GetClient())), fs.Ino(r.GetSession())); err != nil {
		return nil, err
	}
	return &filepb.Empty{}, s.keepSession(ctx, r.GetClient(), nil)
}

// keepSession makes h the session of a client that is attached, and lets the one before it go.
func (s *Server) keepSession(ctx context.Context, id []byte, h *handle) error {
	s.mu.Lock()
	c := s.clients[string(clientKey(ctx, id))]
	if c == nil {
		s.mu.Unlock()
		return errors.New(errors.KindUnavailable, "this client is not attached to node %s", s.opt.Node)
	}
	old := c.session
	c.session = h
	s.mu.Unlock()
	if old != nil {
		s.release([]*handle{old})
	}
	return nil
}

// onceKey is the metadata that names a changing request.
const onceKey = "dfs-once-bin"

// once runs a changing request, unless it was done already: then it tells what came of it. f makes it durable.
func (s *Server) once(ctx context.Context, f func(ctx context.Context) error) (done *fs.Outcome, err error) {
	if err := mayWrite(ctx); err != nil {
		return nil, err
	}
	values := metadata.ValueFromIncomingContext(ctx, onceKey)
	if len(values) == 0 {
		return nil, f(ctx)
	}
	var o filepb.Once
	if err := proto.Unmarshal([]byte(values[0]), &o); err != nil {
		return nil, errors.New(errors.KindInvalid, "the name of a request: %w", err)
	}
	server, err := s.files(ctx, o.GetSession())
	if errors.Is(err, errors.KindStale) {
		return nil, errors.New(errors.KindUnavailable, "a request is void: its session was never opened: %w", err)
	}
	if err != nil {
		return nil, err
	}
	return server.Once(ctx, fs.Request{Session: fs.Ino(o.GetSession()), Who: Who(clientKey(ctx, o.GetClient())), Generation: o.GetGeneration(),
		Slot: o.GetSlot(), Number: o.GetNumber()}, f)
}

// changing answers a request that changes something and gives nothing.
func (s *Server) changing(ctx context.Context, f FileSystem, change func(ctx context.Context) error) (*filepb.Empty, error) {
	_, err := s.once(ctx, func(ctx context.Context) error {
		if err := change(ctx); err != nil {
			return err
		}
		return f.SyncAll(ctx)
	})
	if err != nil {
		return nil, err
	}
	return &filepb.Empty{}, nil
}

// making answers a request that changes inode ino (0: makes one) and gives its attributes: none if it was done before, and others have removed
// the inode since. (Told that the inode is stale, a client or its kernel would look the names up again and do the request anew.)
func (s *Server) making(ctx context.Context, f FileSystem, ino uint64, change func(ctx context.Context) (fs.Entry, error)) (*filepb.EntryResponse, error) {
	var e fs.Entry
	done, err := s.once(ctx, func(ctx context.Context) (err error) {
		if e, err = change(ctx); err != nil {
			return err
		}
		return f.SyncAll(ctx)
	})
	if err == nil && done != nil {
		if done.Ino != 0 {
			ino, f = uint64(done.Ino), withOutcome(f, done)
		}
		if ino == 0 {
			return nil, errOtherRequest()
		}
		if e, err = f.GetAttr(ctx, nil, fs.Ino(ino)); errors.Is(err, errors.KindStale) {
			return &filepb.EntryResponse{}, nil
		}
	}
	return entry(e, err)
}

// errGone is the error of a request that was done, where what it made is needed and gone.
func errGone() error {
	return errors.New(errors.KindNotExist, "it was done, and others have removed the file since")
}

// openOnce answers a request that opens a file, and changes something by it. ino is 0 if the request
// creates the file. flags are those of the open.
func (s *Server) openOnce(ctx context.Context, f FileSystem, wanted *filepb.Handle, who *fs.Caller, ino fs.Ino, flags uint32, open func(ctx context.Context) (*fs.Entry, fs.Handle, error)) (*filepb.OpenResponse, error) {
	defer s.begin(ctx, wanted)()
	var e *fs.Entry
	var h fs.Handle
	done, err := s.once(ctx, func(ctx context.Context) (err error) {
		if e, h, err = open(ctx); err != nil {
			return err
		}
		return f.SyncAll(context.WithoutCancel(ctx)) // a client whose connection broke asks again: a file without a name must be open until then
	})
	if err == nil && done != nil {
		if done.Ino == 0 {
			return nil, errOtherRequest()
		}
		f = withOutcome(f, done)
		var found fs.Entry
		if h, _, err = f.Open(ctx, reopener(ctx, who), done.Ino, flags&^createFlags); err == nil {
			found, err = f.GetAttr(ctx, nil, done.Ino)
			e = &found
		}
		if errors.Is(err, errors.KindStale) { // see making
			err = errGone()
		}
	}
	if e != nil {
		ino = e.Attr.Ino
	}
	return s.opened(ctx, wanted, handle{files: f, h: h, ino: ino, flags: flags, opener: who}, e, err)
}

// errOtherRequest is the error for a request that reuses the number of a request of another kind.
func errOtherRequest() error {
	return errors.New(errors.KindInvalid, "the number of this request was used for another request")
}
