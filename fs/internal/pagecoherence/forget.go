package pagecoherence

// AttrsOnly reports whether the kernel holds at most the attributes of the inode. Such a File can be discarded, and
// restored by Init without locked, followed by NoteAttrs.
func (f *File) AttrsOnly() bool {
	return !f.Revoking() && !f.pages.Load() && !f.names.Load() && !f.renamed.Load() && !f.voidPages.Load()
}
