package persist

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// A file starts with a magic number, whose last byte is the format version, and continues with frames. Each frame has a
// little-endian header followed by a body. The header is:
//
//   - bytes 0-3: the length of the body
//   - bytes 4-7: the CRC32C of the rest of the frame
//   - bytes 8-15: in the journal, the offset of the frame's end; in a checkpoint, the frame number, starting at 1
//   - bytes 16-23: in the journal, the offset up to which it was durable when the frame was written
const (
	journalMagic    = "troupe\x01\x02"
	checkpointMagic = "troupe\x02\x02"
	magicBytes      = len(journalMagic)
	frameHeaderSize = 24
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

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

// appendFrame appends a frame whose body is the concatenation of the given slices.
func appendFrame(dst []byte, end, durable uint64, body ...[]byte) []byte {
	start, size := len(dst), 0
	for _, b := range body {
		size += len(b)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(size))
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.LittleEndian.AppendUint64(dst, end)
	dst = binary.LittleEndian.AppendUint64(dst, durable)
	for _, b := range body {
		dst = append(dst, b...)
	}
	binary.LittleEndian.PutUint32(dst[start+4:], crc32.Checksum(dst[start+8:], castagnoli))
	return dst
}

// frame is a decoded frame.
type frame struct {
	end, durable uint64
	body         []byte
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
func (f *frameReader) next() (fr frame, err error) {
	head, err := f.in.Peek(frameHeaderSize)
	if len(head) < frameHeaderSize {
		if err != nil && !errors.Is(err, io.EOF) {
			return fr, fmt.Errorf("%s: %w", f.name, err)
		}
		f.atEnd = len(head) == 0
		return fr, errNoFrame
	}
	size, sum := int64(binary.LittleEndian.Uint32(head)), binary.LittleEndian.Uint32(head[4:])
	fr.end, fr.durable = binary.LittleEndian.Uint64(head[8:]), binary.LittleEndian.Uint64(head[16:])
	check := crc32.Update(0, castagnoli, head[8:])
	if fr.end == 0 {
		return fr, errNoFrame // zeros, as in preallocated space
	}
	_, _ = f.in.Discard(frameHeaderSize)
	if fr.body, err = f.read(size); err != nil {
		return fr, err
	}
	if crc32.Update(check, castagnoli, fr.body) != sum {
		return fr, errNoFrame
	}
	f.offset += frameHeaderSize + size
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

// maxOffsetJump bounds how far a frame's offset can plausibly be beyond that of the last valid frame.
const maxOffsetJump = 1 << 40

// isTornWrite reports whether rest, the unreadable tail of a file, could be the result of an unfinished write. end is
// the offset of the last readable frame. The damage counts as corruption instead if rest contains an intact frame
// whose durable offset is beyond end.
func isTornWrite(rest []byte, end uint64) bool {
	for at := 0; at+frameHeaderSize <= len(rest); at++ {
		h := rest[at:]
		size, frameEnd := uint64(binary.LittleEndian.Uint32(h)), binary.LittleEndian.Uint64(h[8:])
		if frameEnd <= end || frameEnd > end+maxOffsetJump || size > uint64(len(h)-frameHeaderSize) {
			continue
		}
		if crc32.Checksum(h[8:frameHeaderSize+size], castagnoli) == binary.LittleEndian.Uint32(h[4:]) &&
			binary.LittleEndian.Uint64(h[16:]) > end {
			return false
		}
	}
	return true
}
