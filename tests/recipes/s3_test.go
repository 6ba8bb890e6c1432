package recipes

import (
	"os"
	"testing"

	"dfs/tests/harness"
)

const s3Access, s3Secret = "dfs", "for-the-test"

// rclone runs with an empty environment, so that only the gateway and its keys are known.
func rclone(t *testing.T, args ...string) string {
	t.Helper()
	out, err := run("", "env", append([]string{"-i", "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true",
		"rclone", "--config=", "--s3-provider=Other", "--s3-endpoint=http://127.0.0.1:7070", "--retries=1",
		"--s3-access-key-id=" + s3Access, "--s3-secret-access-key=" + s3Secret}, args...)...)
	must(t, err)
	return out
}

func (s site) testS3(t *testing.T) {
	mkdir(t, s.other.Path("s3"))
	m := s.mountAt(t, "/mnt/dfs-sync", "-o", "sync,dirsync")
	t.Setenv("ROOT_ACCESS_KEY", s3Access)
	t.Setenv("ROOT_SECRET_KEY", s3Secret)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	gateway := serve(t, "7070", "versitygw", "--port", "127.0.0.1:7070", "posix", m.Path("s3"))

	rclone(t, "mkdir", ":s3:bucket")
	for _, want := range []string{"first", "a longer text"} {
		write(t, s.other.Path("s3/bucket/fresh"), want)
		if got := rclone(t, "cat", ":s3:bucket/fresh"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	local := t.TempDir()
	for name, size := range map[string]int64{"empty": 0, "small": 5000, "multipart": 6 << 20} {
		harness.WriteRandom(t, local+"/"+name, name, 1, size)
	}
	rclone(t, "copy", "--s3-upload-cutoff=5M", local, ":s3:bucket/tree")
	m.Kill() // what the gateway has acknowledged must survive
	gateway.Kill()
	m.Start()
	harness.SameTree(t, "the upload", harness.Hashes(t, local), harness.Hashes(t, s.other.Path("s3/bucket/tree")))
}
