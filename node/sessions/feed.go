package sessions

import (
	"context"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/client/feedconn"
	"dfs/internal/vocab/feed"
	"dfs/internal/wire/lockpb"
	"dfs/lockserver"
)

// flushWait is how long Resolve waits for the sessions to flush.
const flushWait = 2 * time.Second

type feedService struct {
	lockpb.UnimplementedFeedServer
	locks *lockserver.Server
	read  lockserver.BlockReader
}

// RegisterFeed adds the feed of changes to a gRPC server, as Register does with its service.
func RegisterFeed(r grpc.ServiceRegistrar, locks *lockserver.Server, read lockserver.BlockReader) {
	lockpb.RegisterFeedServer(r, &feedService{locks: locks, read: read})
}

// Subscribe implements lockpb.FeedServer.
func (s *feedService) Subscribe(_ *lockpb.SubscribeRequest, stream lockpb.Feed_SubscribeServer) error {
	queue := feed.NewQueue("changes came faster than this subscriber received them")
	subscribed, err := s.locks.Subscribe(stream.Context(), queue)
	if err != nil {
		return err
	}
	heartbeat := time.NewTicker(feedconn.Heartbeat)
	defer heartbeat.Stop()
	for {
		reply := &lockpb.SubscribeResponse{Notices: feedconn.ToWire(queue.Take(feed.BatchMax))}
		hasMore := len(reply.GetNotices()) == feed.BatchMax
		if err := stream.Send(reply); err != nil {
			return err
		}
		if hasMore {
			continue
		}
		select {
		case <-queue.Filled():
		case <-heartbeat.C:
		case <-subscribed.Done():
			return errors.Of(errors.KindNotLeader)
		}
	}
}

// Resolve implements lockpb.FeedServer. It follows no symbolic link, whose target is a path on some client.
func (s *feedService) Resolve(ctx context.Context, request *lockpb.ResolveRequest) (*lockpb.Directory, error) {
	if len(request.GetPath()) >= pathBytesMax {
		return nil, errors.New(errors.KindNameTooLong, "a path has at most %d bytes", pathBytesMax-1)
	}
	flushing, cancel := context.WithTimeout(ctx, flushWait)
	defer cancel()
	if err := s.locks.Barrier(flushing); errors.Is(err, errors.KindNotLeader) {
		return nil, err
	}
	f := &pathFinder{ctx: ctx, read: s.read}
	at, walked := layout.RootIno, ""
	for name := range strings.FieldsFuncSeq(string(request.GetPath()), func(r rune) bool { return r == '/' }) {
		walked += "/" + name
		e, isFound := f.lookup(at, name)
		switch {
		case f.readErr != nil:
			return nil, f.readErr
		case !isFound:
			return nil, errors.New(errors.KindNotExist, "the file system has no directory %q", walked)
		case e.Type&syscall.S_IFMT == syscall.S_IFLNK:
			return nil, errors.New(errors.KindNotDir, "%q is a symbolic link: name the directory that it leads to", walked)
		case e.Type&syscall.S_IFMT != syscall.S_IFDIR:
			return nil, errors.New(errors.KindNotDir, "%q is not a directory: name the directory that it is in", walked)
		}
		at = e.Ino
	}
	return &lockpb.Directory{Ino: at}, nil
}

// Locate implements lockpb.FeedServer.
func (s *feedService) Locate(ctx context.Context, dir *lockpb.Directory) (*lockpb.Place, error) {
	f := &pathFinder{ctx: ctx, read: s.read}
	parent, name := f.nameOf(dir.GetIno())
	if errors.Is(f.readErr, errors.KindUnavailable) { // the client asks again; damage must not end or block its watch
		return nil, f.readErr
	}
	if name == "" {
		return nil, errors.New(errors.KindNotExist, "directory %d was not found", dir.GetIno())
	}
	return &lockpb.Place{Dir: parent, Name: []byte(name)}, nil
}
