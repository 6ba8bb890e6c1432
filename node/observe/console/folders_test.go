package console

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/auth/pki"
)

func TestOnlyAnAdminsPageLoadCountsTheFolders(t *testing.T) {
	simulate(t, func(t *testing.T, c *Console, _ *fake) {
		var counts atomic.Int64
		c.ShowFolders(t.Context(), func(ctx context.Context) ([]Folder, error) {
			counts.Add(1)
			time.Sleep(2 * queryTimeout)
			return []Folder{{Path: "/secret/folder"}}, ctx.Err()
		})
		const poll, load = "/api/overview", "/api/overview?recount"
		for i, step := range []struct {
			role       pki.Role
			path       string
			seconds    int // with one request each
			wantCounts int64
			isShown    bool
		}{
			{pki.RoleMonitor, load, 100, 0, false},
			{pki.RoleAdmin, load, 90, 1, true},
			{pki.RoleAdmin, poll, 1000, 1, true},
			{pki.RoleMonitor, load, 100, 1, false},
			{pki.RoleAdmin, load, 90, 2, true},
		} {
			var body string
			for range step.seconds {
				body = get(c, step.role, step.path).Body.String()
				time.Sleep(time.Second)
			}
			if isShown := strings.Contains(body, "/secret/folder"); counts.Load() != step.wantCounts || isShown != step.isShown {
				t.Errorf("step %d: %d counts, and the folder is shown: %t", i, counts.Load(), isShown)
			}
		}
	})
}
