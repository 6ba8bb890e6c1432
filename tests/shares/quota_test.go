package shares

import (
	"strings"
	"testing"

	"github.com/hugelgupf/p9/linux"
)

func (s *site) testQuota(t *testing.T) {
	const limit = 2 << 20
	source := large(t)
	serve := func(protocol string) *share {
		dir := "/limited-" + protocol
		mkdir(t, s.mount.Path(dir))
		s.limit(t, dir, "--size", "2M")
		return s.serve(t, protocol, dir)
	}

	sh := serve("sftp")
	equal(t, strings.Fields(strings.Split(sh.sftp(t, "df"), "\n")[2])[0], "2048")
	out, err := sh.trySFTP(t, "put "+source)
	fails(t, out, err, "Failure")
	has(t, read(t, sh.log), "quota exceeded")
	equal(t, strings.HasPrefix(read(t, source), read(t, sh.path("large"))), true)
	lines := strings.Split(sh.sftp(t, "rm large\ndf"), "\n")
	if used := strings.Fields(lines[3])[1]; len(used) > 2 {
		t.Errorf("df shows %s KiB as used after the removal", used)
	}
	sh.testLateFailure(t, read(t, source)[:limit+1<<19])

	sh = serve("webdav")
	has(t, run(t, "rclone", rcloneArgs("about", "--json", sh.davRemote(t, "http"))...), `"total": 2097152`)
	sh.request(t, 201, "PUT file", "old")
	text, _ := sh.request(t, 507, "PUT file", read(t, source))
	has(t, text, "quota exceeded")
	equal(t, read(t, sh.path("file")), "old")

	root, _ := serve("9p").attach(t)
	space, err := root.StatFS()
	must(t, err)
	equal(t, space.Blocks*uint64(space.BlockSize), limit)
	equal[error](t, upload9P(root, source), linux.EDQUOT)
}
