package report

// Readable reports whether a disk in this state serves its copies.
func (s DiskState) Readable() bool { return s == OK || s == Full || s == Draining || s == Drained }
