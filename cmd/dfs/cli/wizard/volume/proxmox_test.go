package volume

import "testing"

func TestTheStorageOfProxmoxIsTaken(t *testing.T) {
	h := host{proxmox: []string{"/absent", writeFile(t, "dir: local\n\tpath /var/lib/vz\n\nzfspool: tank\n\tpool tank\n"+
		"\tmountpoint /tank\n\ndir: images\n\tpath /srv/big disk/images\n#\tpath /srv/disk1\n")}}
	for point, want := range map[string]bool{"/mnt/pve/hdd": true, "/mnt/datastore/one": true, "/tank": true,
		"/srv/big disk": true, "/srv/big": false, "/srv/disk1": false, "/mnt/pver": false} {
		v := &Volume{Mounts: []Mount{{Point: point}}, IsTaken: IsOfProgram(point)}
		h.markProxmoxStorage([]*Volume{v})
		if v.IsTaken != want {
			t.Errorf("%s is taken: %v", point, v.IsTaken)
		}
	}
}
