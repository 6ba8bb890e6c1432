package repository

import (
	"os"
	"os/exec"

	"dfs/tests/support/smalldisk"
)

func unmountedEarly(d desk) {
	d.dfs(0, "an encrypted", "backup", "init", "-r", d.dfs(0, "age1", "backup", "keygen", "key"), "usb/r")
	must(d.T, os.Rename(d.dir+"/usb/r", d.dir+"/away"))
	d.dfs(1, "held a repository", "backup", d.dir+"/usb/r/")
	if made := d.glob(d.dir + "/usb/*"); len(made) > 0 {
		d.Errorf("a run without its disk has made %v", made)
	}
	d.dfs(0, "/roots/000001", "backup", "--moved", "usb/r")
	d.dfs(0, "/roots/000002", "backup", "usb/r")
}

// anotherUsers has root work on a repository that belongs to a node's service.
func anotherUsers(d desk) {
	d.dfs(0, "", "backup", "init", "r")
	smalldisk.Run(d.T, "chown", "-R", "1234", d.dir+"/r")
	d.dfs(0, "", "backup", "r")
	d.dfs(0, "", "backup", "verify", "r")
	if out, err := exec.Command("find", d.dir+"/r", "!", "-uid", "1234").Output(); err != nil || len(out) > 0 {
		d.Errorf("the owner cannot read these (%v):\n%s", err, out)
	}
}
