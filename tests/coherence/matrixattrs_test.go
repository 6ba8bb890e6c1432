package coherence

import (
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// observationsAfterSetAttr look at the data after a task has filled the pages, and has then changed an attribute. The
// reply to that change may be the first one that brings the kernel a new size.
func observationsAfterSetAttr() (list []observation) {
	for _, plain := range observations {
		if !slices.Contains([]string{"read", "sendfile", "mapped read"}, plain.name) {
			continue
		}
		list = append(list, observation{name: plain.name + " after setattr", look: func(v *view) string {
			if !v.thin {
				pages(v.mapping)
			}
			if err := setAtime(v.fd); err != nil {
				return v.dir + ": " + err.Error() // differs between the mounts, so the case fails
			}
			return plain.look(v)
		}})
	}
	return list
}

// setAtime changes an attribute that no observation shows.
func setAtime(fd int) error {
	return unix.UtimesNano("/proc/self/fd/"+strconv.Itoa(fd), []unix.Timespec{{Sec: 1}, {Nsec: unix.UTIME_OMIT}})
}
