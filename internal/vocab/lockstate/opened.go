package lockstate

// OpenedFile is a file that a program has opened to update it in place, as a database does.
type OpenedFile struct{ Ino uint64 }
