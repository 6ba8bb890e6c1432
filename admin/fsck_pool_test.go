package admin

import (
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// checkerWithALoss finds one file that lacks data.
type checkerWithALoss struct {
	filepb.UnimplementedCheckerServer
	listsAll bool
}

func (c checkerWithALoss) Fsck(_ *filepb.FsckRequest, stream filepb.Checker_FsckServer) error {
	if err := stream.Send(&filepb.FsckResponse{Losses: []*filepb.FsckLoss{{Ino: 8, Path: "/a"}}}); err != nil {
		return err
	}
	return stream.Send(&filepb.FsckResponse{Report: &filepb.FsckReport{AllLosses: c.listsAll}})
}

func TestAReportWithoutAllLossesIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(node checkerWithALoss) (*FsckReport, error) {
			f := &fakeCluster{reports: healthyReports("a")}
			f.services = func(s *grpc.Server) { filepb.RegisterCheckerServer(s, node) }
			return f.dial(t).Fsck(t.Context(), "", nil)
		}
		if r, err := check(checkerWithALoss{listsAll: true}); err != nil || len(r.Losses) != 1 || r.Losses[0].Path != "/a" {
			t.Errorf("a complete report: %+v, %v", r, err)
		}
		_, err := check(checkerWithALoss{})
		wantError(t, err, errors.KindNotSupported, "does not list all files that lack data")
	})
}
