// Package away tests a laptop that loses its link, sleeps or dies, with real processes.
//
// Each test has three nodes with TLS and parity, and two mounts: the laptop and a desktop. Each of them is a host of its
// own. The laptop moves photos onto its mount, and runs SQLite in WAL mode and qemu-io with a locked disk image. The
// desktop is the rival during a dropout, and checks the files after it.
//
// The rivals cause a lapse or a fence, or take the image's lock. Further tests cover a sleep that logind announces, a
// reboot, a service that moves to another box with the option end-on-fence, and overtaken programs such as PostgreSQL.
package away
