package persist

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/troupedb/troupe/shard/storage/framing"
)

// A file starts with a magic number, whose last byte is the format version, and continues with frames (see package
// framing). In a checkpoint, a frame's End is not an offset but the frame's number, starting at 1.
const (
	journalMagic    = "troupe\x01\x02"
	checkpointMagic = "troupe\x02\x02"
	magicBytes      = len(journalMagic)
)

// Errors returned by Open. They are wrapped with the name of the affected file and, where possible, the offset.
var (
	// ErrCorrupt means that fully written data has been damaged, as opposed to a torn write.
	ErrCorrupt = errors.New("damaged")
	// ErrVersion means that the files have the format of an older or newer version of Troupe.
	ErrVersion = errors.New("written by a version of Troupe that uses another file format")
)

func corrupt(name string, offset int64, reason string) error {
	return fmt.Errorf("%s is %w at byte %d: %s", name, ErrCorrupt, offset, reason)
}

// frameReader reads the frames of a file.
type frameReader struct {
	name   string
	in     *bufio.Reader
	close  func() error
	offset int64 // file offset of the next frame
	atEnd  bool  // after errNoFrame: no bytes follow the last frame
	buf    []byte
	// retain keeps frames valid indefinitely. Otherwise each frame is valid only until the next one is read.
	retain bool
	block  []byte // backing memory for retained frames
}

// errNoFrame means that the rest of a file is not a valid frame, either because the file has ended or because it is
// damaged.
var errNoFrame = errors.New("persist: no more frames")

// newFrameReader checks the file's magic number and returns a reader for its frames.
func newFrameReader(name, magic string, file io.ReadCloser) (*frameReader, error) {
	f := &frameReader{name: name, in: bufio.NewReaderSize(file, 1<<20), close: file.Close}
	var b [magicBytes]byte
	_, err := io.ReadFull(f.in, b[:])
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), err == nil && b == [magicBytes]byte{}:
		return f, errNoFrame // the process crashed before the magic number was written
	case err != nil:
		return f, fmt.Errorf("%s: %w", name, err)
	case string(b[:magicBytes-1]) != magic[:magicBytes-1]:
		return f, corrupt(name, 0, "wrong magic number")
	case b[magicBytes-1] != magic[magicBytes-1]:
		return f, fmt.Errorf("%s was %w", name, ErrVersion)
	}
	f.offset = int64(magicBytes)
	return f, nil
}

// next reads the next frame or returns errNoFrame.
func (f *frameReader) next() (fr framing.Frame, err error) {
	head, err := f.in.Peek(framing.HeaderSize)
	if len(head) < framing.HeaderSize {
		if err != nil && !errors.Is(err, io.EOF) {
			return fr, fmt.Errorf("%s: %w", f.name, err)
		}
		f.atEnd = len(head) == 0
		return fr, errNoFrame
	}
	h := framing.ParseHeader(head)
	if h.End == 0 {
		return fr, errNoFrame // zeros, as in preallocated space
	}
	_, _ = f.in.Discard(framing.HeaderSize)
	body, err := f.read(h.BodySize)
	if err != nil {
		return fr, err
	}
	fr, ok := h.Verify(body)
	if !ok {
		return framing.Frame{}, errNoFrame
	}
	f.offset += int64(fr.Size())
	return fr, nil
}

// read reads a frame's body. Its buffer grows with the data actually read, so that a corrupt length cannot cause a huge
// allocation.
func (f *frameReader) read(size int64) ([]byte, error) {
	const step = 1 << 20
	b := f.buf[:0]
	switch {
	case f.retain && size <= step/8:
		if cap(f.block)-len(f.block) < int(size) {
			f.block = make([]byte, 0, step)
		}
		at := len(f.block)
		f.block = f.block[:at+int(size)]
		b = f.block[at:at:len(f.block)]
	case f.retain:
		b = make([]byte, 0, min(size, step))
	}
	for int64(len(b)) < size {
		n := int(min(size-int64(len(b)), step))
		at := len(b)
		if cap(b) < at+n {
			b = append(make([]byte, 0, min(int(size), 2*(at+n))), b...)
		}
		b = b[:at+n]
		if _, err := io.ReadFull(f.in, b[at:]); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, errNoFrame
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	if !f.retain && cap(b) <= 4*step {
		f.buf = b
	}
	return b, nil
}
