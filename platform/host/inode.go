package host

// Inode is what a Unix system knows about a file beyond fs.FileInfo.
type Inode struct {
	Device, Number, Links uint64
	UID, GID              uint32
}
