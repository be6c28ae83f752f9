package resource

import "io"

// FilePartBytes is the size of a File's parts. Models are stored in records of this size, so it must
// not change.
const FilePartBytes = 256 << 10

// File is the content of an attached file, such as a model, in parts. Unlike one slice, it is never copied while
// it grows, so an upload needs no more memory than its size.
type File [][]byte

// ReadFile reads a file to its end. An empty file is nil.
func ReadFile(r io.Reader) (f File, _ error) {
	for {
		part, err := io.ReadAll(io.LimitReader(r, FilePartBytes))
		if err != nil || len(part) == 0 {
			return f, err
		}
		f = append(f, part)
	}
}

// Size returns the number of bytes.
func (f File) Size() (n int64) {
	for _, part := range f {
		n += int64(len(part))
	}
	return n
}
