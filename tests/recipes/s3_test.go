package recipes

import (
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
)

const s3Access, s3Secret = "dfs", "for-the-test"

// rclone runs with an empty environment, so that only the gateway and its keys are known.
func rclone(args ...string) (string, error) {
	return run("", "env", append([]string{"-i", "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true",
		"rclone", "--config=", "--s3-provider=Other", "--s3-endpoint=http://127.0.0.1:7070",
		"--retries=1", "--low-level-retries=1",
		"--s3-access-key-id=" + s3Access, "--s3-secret-access-key=" + s3Secret}, args...)...)
}

func (s site) testS3(t *testing.T) {
	mkdir(t, s.other.Path("s3"))
	m := s.mountAt(t, "/mnt/dfs-s3", "--subdir", "/s3", "--tree-name", "", "-o", "sync,dirsync")
	testcluster.RunProgram(t, "mount", "-i", "-o", "remount,bind,nosymfollow", m.Dir)
	t.Setenv("ROOT_ACCESS_KEY", s3Access)
	t.Setenv("ROOT_SECRET_KEY", s3Secret)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	gateway := serve(t, "7070", "versitygw", "--port", "127.0.0.1:7070", "posix", m.Dir)

	_, err := rclone("mkdir", ":s3:bucket")
	must(t, err)
	for _, want := range []string{"first", "a longer text"} {
		write(t, s.other.Path("s3/bucket/fresh"), want)
		if got, err := rclone("cat", ":s3:bucket/fresh"); got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}

	write(t, "/mnt/outside", "private")
	must(t, os.Symlink("/mnt/outside", s.other.Path("s3/bucket/link")))
	if got, _ := rclone("cat", ":s3:bucket/link"); got != "" {
		t.Errorf("a link leads out of the bucket: %q", got)
	}

	local := t.TempDir()
	for name, size := range map[string]int64{"empty": 0, "small": 5000, "multipart": 6 << 20} {
		harness.WriteRandom(t, local+"/"+name, name, 1, size)
	}
	_, err = rclone("copy", "--s3-upload-cutoff=5M", local, ":s3:bucket/tree")
	must(t, err)
	m.Kill() // what the gateway has acknowledged must survive
	gateway.Kill()
	m.Start()
	harness.SameTree(t, "the upload", harness.Hashes(t, local), harness.Hashes(t, s.other.Path("s3/bucket/tree")))
}
