package repository

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

func TestMain(m *testing.M) { harness.Main(m) }

var must = expect.NoError

func wantError(t *testing.T, err error, kind errors.Kind, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "Psst") {
		t.Fatalf("got %v, want an error of kind %d with %q and no secret", err, kind, text)
	}
}

var servers = map[string]func(testing.TB, string) *targettest.Server{
	"directory": targettest.Directory,
	"sftp":      func(t testing.TB, dir string) *targettest.Server { return targettest.SFTP(t, dir, "") },
	"s3":        targettest.S3,
}

func open(t *testing.T, s *targettest.Server, change func(*target.Options)) target.Target {
	a, o := s.Options("a b/c")
	if change != nil {
		change(&o)
	}
	opened, err := target.Open(t.Context(), a, o)
	must(t, err)
	t.Cleanup(opened.Close)
	return opened
}

func wantList(t *testing.T, to target.Target, dir, want string) {
	t.Helper()
	list, err := to.List(t.Context(), dir)
	must(t, err)
	var got []string
	for _, o := range list {
		if o.Dir {
			got = append(got, o.Name+"/")
		} else if got = append(got, fmt.Sprint(o.Name, ":", o.Size)); time.Since(o.Modified).Abs() > 10*time.Minute {
			t.Errorf("%s has the time %v", o.Name, o.Modified)
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		t.Fatalf("%s has %q, want %q", dir, got, want)
	}
}

func conform(t *testing.T, to target.Target) {
	ctx, data := t.Context(), make([]byte, 3<<20+1)
	_, _ = rand.Read(data)
	wantList(t, to, ".", "")
	wantList(t, to, "absent", "")
	var g errgroup.Group
	for _, name := range []string{"top", "d/e/one", "d/e/one.2", "d/two", "dd/three"} {
		g.Go(func() error { return to.Put(ctx, name, []byte(name)) })
	}
	must(t, g.Wait())
	must(t, to.Put(ctx, "d/two", data))
	must(t, to.Put(ctx, "d/empty", nil))
	wantList(t, to, ".", "d/ dd/ top:3")
	wantList(t, to, "d", "d/e/ d/empty:0 d/two:3145729")
	size := int64(len(data))
	for _, r := range [][2]int64{{0, 1}, {0, 64 << 20}, {5, 1 << 20}, {size - 1, 9}, {size, 1}, {2 * size, 1}} {
		got, err := to.Get(ctx, "d/two", r[0], r[1])
		if err != nil || !bytes.Equal(got, data[min(r[0], size):min(r[0]+r[1], size)]) {
			t.Errorf("range %v: %d bytes, %v", r, len(got), err)
		}
	}
	if got, err := to.Get(ctx, "d/empty", 0, 9); len(got) > 0 || err != nil {
		t.Errorf("an empty object: %q, %v", got, err)
	}
	for _, name := range []string{"d/e/one", "d/e/one", "absent/x"} {
		must(t, to.Delete(ctx, name))
		_, err := to.Get(ctx, name, 0, 1)
		wantError(t, err, errors.KindNotExist, "")
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_, err := to.List(cancelled, "d")
	wantError(t, err, errors.KindInterrupted, "")
	wantList(t, to, "d/e", "d/e/one.2:9")
}

func TestConformance(t *testing.T) {
	t.Parallel()
	t.Run("memory", func(t *testing.T) { conform(t, &targettest.Memory{}) })
	t.Run("directory", func(t *testing.T) { conformOnSmallDisk(t, "directory") })
}

func TestConformanceOfServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("sftp without extensions", func(t *testing.T) {
		conform(t, open(t, targettest.SFTP(t, t.TempDir(), "-P posix-rename,fsync,statvfs"), nil))
	})
	t.Run("sftp", func(t *testing.T) { conformOnSmallDisk(t, "sftp") })
	t.Run("s3", func(t *testing.T) { conformOnSmallDisk(t, "s3") })
}

func conformOnSmallDisk(t *testing.T, server string) {
	s := servers[server](t, smalldisk.New(t, "8m"))
	to := open(t, s, nil)
	conform(t, to)
	wantError(t, to.Put(t.Context(), "dd/large", make([]byte, 8<<20)), errors.KindNoSpace, "is full")
	wantList(t, to, "dd", "dd/three:8")
	for i := range 1100 { // more than a page of S3
		must(t, os.WriteFile(fmt.Sprint(s.Dir, "/a b/c/dd/", i), nil, 0o600))
	}
	if list, err := to.List(t.Context(), "dd"); len(list) != 1101 {
		t.Errorf("a long listing has %d objects: %v", len(list), err)
	}
	limited, start := open(t, s, func(o *target.Options) { o.BytesPerSecond = 1 << 20 }), time.Now()
	must(t, limited.Put(t.Context(), "slow", make([]byte, 384<<10)))
	_, err := limited.Get(t.Context(), "slow", 0, 1<<20)
	if took := time.Since(start); err != nil || took < 550*time.Millisecond {
		t.Errorf("768 KiB at 1 MiB/s took %v: %v", took, err)
	}
}

func TestLostConnections(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, name := range []string{"sftp", "s3"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := servers[name](t, t.TempDir())
			to := open(t, s, func(o *target.Options) { o.BytesPerSecond = 1 << 20 })
			time.AfterFunc(100*time.Millisecond, func() { s.SetDown(false) })
			must(t, to.Put(t.Context(), "x/cut", make([]byte, 512<<10)))
			must(t, to.Put(t.Context(), "y/z", nil))
			s.SetDown(false)
			wantList(t, to, "y", "y/z:0")
			hasty := open(t, s, func(o *target.Options) { o.Patience = 3 * time.Second })
			s.SetDown(true)
			_, err := hasty.List(t.Context(), "y")
			wantError(t, err, errors.KindUnavailable, "cannot be reached")
		})
	}
}

func TestSilentServer(t *testing.T) {
	tier.Long(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	for _, url := range []string{"s3://bucket", "sftp://me@" + l.Addr().String() + "/x"} {
		a, err := target.Parse(url)
		must(t, err)
		_, err = target.Open(t.Context(), a, target.Options{Patience: 50 * time.Millisecond,
			Credentials: target.Credentials{Endpoint: "http://" + l.Addr().String(), AccessKey: "a", SecretKey: "Psst"}})
		wantError(t, err, errors.KindUnavailable, "timeout")
	}
}

func TestWrongCredentials(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	refused := func(s *targettest.Server, text string, change func(*target.Credentials)) {
		t.Helper()
		a, o := s.Options("x")
		change(&o.Credentials)
		_, err := target.Open(t.Context(), a, o)
		wantError(t, err, errors.KindAccess, text)
	}
	s3, sftp := targettest.S3(t, t.TempDir()), targettest.SFTP(t, t.TempDir(), "")
	refused(s3, "refuses access", func(c *target.Credentials) { c.SecretKey += "x" })
	refused(s3, "refuses access", func(c *target.Credentials) { c.AccessKey, c.Region = "other", "" })
	other := targettest.NewSSHKey(t, sftp.Env["DFS_SSH_KEY"])
	refused(sftp, "ssh-copy-id -s -p", func(*target.Credentials) {})
	refused(sftp, "host key has changed", func(c *target.Credentials) { c.HostKeys = [][]byte{other.Marshal()} })
	a, _ := sftp.Options("x")
	must(t, os.Remove(sftp.Env["DFS_SSH_KNOWN_HOSTS"]))
	_, err := target.FindCredentials(a, func(name string) string { return sftp.Env[name] })
	wantError(t, err, errors.KindAccess, "no host key")
}
