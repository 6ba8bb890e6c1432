// Package loopdev changes loop devices for tests.
package loopdev

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Resize gives a loop device and its image another size. A write in flight can extend a truncated image before the
// device has its new size, so Resize repeats both steps until they hold.
func Resize(t testing.TB, device, image string, bytes int64) {
	t.Helper()
	const sectorBytes, attemptsMax = 512, 100
	for range attemptsMax {
		if err := os.Truncate(image, bytes); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("losetup", "--set-capacity", device).CombinedOutput(); err != nil {
			t.Fatalf("losetup --set-capacity %s: %v\n%s", device, err, out)
		}
		sectors, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "size"))
		if err != nil {
			t.Fatal(err)
		}
		if strings.TrimSpace(string(sectors)) == strconv.FormatInt(bytes/sectorBytes, 10) {
			return
		}
	}
	t.Fatalf("%s does not take the size of %d bytes", device, bytes)
}
