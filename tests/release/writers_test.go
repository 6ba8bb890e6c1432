package release

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
)

// keepCalling calls change with 0, 1, 2 and so on, until the returned function is called. No call may fail. That
// function returns the number of changes.
func keepCalling(t *testing.T, pause time.Duration, change func(i int) error) (stop func() int) {
	var count int
	var wg sync.WaitGroup
	stopped := make(chan struct{})
	wg.Go(func() {
		pace := time.NewTicker(pause)
		defer pace.Stop()
		for {
			if err := change(count); err != nil {
				t.Errorf("change %d has failed: %v", count, err)
				return
			}
			count++
			select {
			case <-stopped:
				return
			case <-pace.C:
			}
		}
	})
	stop = sync.OnceValue(func() int {
		close(stopped)
		wg.Wait()
		return count
	})
	t.Cleanup(func() { stop() })
	return stop
}

// appendRecords appends numbered records to a file and syncs each, until the returned function is called. That
// function returns all that was written.
func appendRecords(t *testing.T, path string) (stop func() []byte) {
	t.Helper()
	f, err := os.Create(path)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() }) // only a failed test leaves it open
	var written []byte
	stopWriter := keepCalling(t, 5*time.Millisecond, func(i int) error {
		record := pattern(fmt.Sprint("record", i), 5000)
		if _, err := f.Write(record); err != nil {
			return err
		}
		written = append(written, record...)
		return f.Sync()
	})
	return func() []byte {
		stopWriter()
		must(t, f.Close())
		return written
	}
}

// serveWebDAV shares the whole cluster, and returns a URL with a login.
func serveWebDAV(t *testing.T, c *testcluster.Cluster) string {
	t.Helper()
	users := filepath.Join(t.TempDir(), "users")
	hash := expect.Value(bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost))
	expect.WriteFile(t, users, "user:"+string(hash)+"\n")
	login := c.Login(t, "share", "--role", "client", "--uid", "0", "--gid", "0")
	return "http://user:secret@" + c.Serve(t, "webdav", "/", "--config", login, "--htpasswd", users, "--as-root").Address
}

func uploadName(i int) string { return fmt.Sprint("upload-", i) }

// upload is large enough for the pool.
func upload(i int) []byte { return pattern(uploadName(i), 100_000) }

// keepUploading is keepCalling for uploads to a WebDAV share.
func keepUploading(t *testing.T, url string) (stop func() int) {
	return keepCalling(t, 200*time.Millisecond, func(i int) error {
		request := expect.Value(http.NewRequest(http.MethodPut, url+"/"+uploadName(i), bytes.NewReader(upload(i))))
		reply, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		if reply.StatusCode != http.StatusCreated {
			t.Errorf("upload %d: %s", i, reply.Status)
		}
		return reply.Body.Close()
	})
}
