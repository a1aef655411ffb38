package persist

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Spool keeps pieces of bytes in a directory, in their order, in numbered files. Frames have their number in the file in the place
// of a position, and an empty one ends each file but the last. Any goroutine may use a Spool.
type Spool struct {
	fs      vfs.FS
	syncing sync.Mutex // held while files are synced or closed

	mu              sync.Mutex
	first, last     int        // numbers of the files
	files           []vfs.File // that may not be durable; the last one is being written
	dirSynced       bool       // their names are durable
	frames, durable uint64     // of the last file
	size            int64      // of that
	buf             []byte
	err             error // of the first write that has failed
}

const spoolName = "%08d.copy"

var errSpoolClosed = errors.New("the files are closed")

// OpenSpool calls each with the pieces that a directory has, which are its to keep, and goes on behind them. It cuts off what a
// crash has left unfinished; other damage is ErrCorrupt.
func OpenSpool(fs vfs.FS, each func(piece []byte) error) (*Spool, error) {
	names, err := fs.List()
	s, continues := &Spool{fs: fs}, true
	for _, name := range names {
		n := 0
		if _, other := fmt.Sscanf(name, spoolName, &n); other != nil || err != nil {
			continue
		}
		if continues = continues && (s.first == 0 || n == s.last+1); continues {
			s.first, s.last = cmp.Or(s.first, n), n
			if continues, err = s.read(name, each); err == nil {
				err = syncExisting(fs, name)
			}
		} else {
			err = fs.Remove(name)
		}
	}
	if err != nil {
		return nil, err
	}
	if s.size == 0 {
		s.first = max(s.first, 1)
		return s, s.startFile(max(s.last, 1))
	}
	name := fmt.Sprintf(spoolName, s.last)
	if err := fs.Truncate(name, s.size); err != nil {
		return nil, err
	}
	f, err := fs.Append(name)
	s.files = []vfs.File{f}
	return s, err
}

// read reads a file, and tells whether another one follows it.
func (s *Spool) read(name string, each func([]byte) error) (continues bool, err error) {
	file, err := s.fs.Open(name)
	if err != nil {
		return false, err
	}
	defer file.Close()
	f, err := newFrameReader(name, spoolMagic, file)
	for f.retain, s.frames, s.size = true, 0, f.offset; err == nil; {
		var next frame
		if next, err = f.next(); err == nil && len(next.body) == 0 {
			return true, nil
		} else if err == nil {
			s.frames, s.size, err = next.end, f.offset, each(next.body)
		}
	}
	if !errors.Is(err, errNoFrame) {
		return false, err
	}
	rest, err := io.ReadAll(io.LimitReader(f.in, segmentBytes))
	if err == nil && !isTornWrite(rest, s.frames) {
		err = corrupt(name, s.size, "a part does not read, and the file was complete beyond it")
	}
	return false, err
}

// begin begins a file. The caller holds the mutex, if others know s.
func (s *Spool) startFile(number int) error {
	f, err := s.fs.Create(fmt.Sprintf(spoolName, number))
	if err != nil {
		return err
	}
	s.files, s.last, s.dirSynced, s.frames, s.durable, s.size = append(s.files, f), number, false, 0, 0, int64(magicBytes)
	_, err = f.Write([]byte(spoolMagic))
	return err
}

// Append writes a piece, which must not be empty. After an error nothing is written any more.
func (s *Spool) Append(parts ...[]byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(parts...)
}

func (s *Spool) write(parts ...[]byte) error {
	if s.err != nil {
		return s.err
	}
	s.frames++
	s.buf = appendFrame(s.buf[:0], s.frames, s.durable, parts...)
	_, s.err = s.files[len(s.files)-1].Write(s.buf)
	if s.size += int64(len(s.buf)); cap(s.buf) > maxReusedBufferBytes {
		s.buf = nil
	}
	return s.err
}

// Bytes returns how much was written since the last Cut.
func (s *Spool) Bytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

// Cut begins another file, and returns its number.
func (s *Spool) Rotate() (file int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.write() == nil {
		s.err = s.startFile(s.last + 1)
	}
	return s.last, s.err
}

// Forget makes the spool durable, and removes the files before this one. Calls must not overlap.
func (s *Spool) RemoveBefore(file int) error {
	err := s.Sync()
	for ; err == nil && s.first < file; s.first++ {
		err = errors.Join(s.fs.Remove(fmt.Sprintf(spoolName, s.first)), s.fs.SyncDir()) // in their order, so that no gap is left
	}
	return err
}

// Sync makes durable what was written so far.
func (s *Spool) Sync() error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	files, named, last, frames, err := s.files, s.dirSynced, s.last, s.frames, s.err
	if err != nil || named && frames == s.durable {
		return err
	}
	s.mu.Unlock() // others write on
	for _, f := range files {
		err = errors.Join(err, f.Sync())
	}
	for _, f := range files[:len(files)-1] {
		err = errors.Join(err, f.Close())
	}
	if !named {
		err = errors.Join(err, s.fs.SyncDir())
	}
	s.mu.Lock()
	if s.files, s.err = s.files[len(files)-1:], cmp.Or(s.err, err); s.last == last {
		s.dirSynced, s.durable = true, frames
	}
	return s.err
}

// Close makes the spool durable, and ends it.
func (s *Spool) Close() error {
	err := s.Sync()
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		err = errors.Join(err, f.Close())
	}
	s.files, s.err = nil, errSpoolClosed
	return err
}
