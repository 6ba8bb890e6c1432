package lockserver

import (
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

func TestADistantReleaseNeitherOpensNorReattachesASession(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		k := c.raw()
		k.version = "9524aa8"
		for name, session := range map[string]blockstore.Session{"reattach": k.ses, "open": {Token: blockstore.Token{7}}} {
			k.ses = session
			if k.hello(false) || !errors.Is(k.err, errors.KindSessionEnded) || !strings.Contains(k.err.Error(), "runs dfs 9524aa8") {
				t.Errorf("%s: %v", name, k.err)
			}
		}
	})
}
