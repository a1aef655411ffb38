package objectstoretest

import "bytes"

// File is a temporary file in memory, into which an archive can be downloaded. The zero value is empty.
type File struct{ bytes.Buffer }

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(b []byte, offset int64) (int, error) {
	return bytes.NewReader(f.Bytes()).ReadAt(b, offset)
}
