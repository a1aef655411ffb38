package persist

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Spool stores an ordered sequence of byte strings, called pieces, in a directory of numbered files. Each piece is one
// frame, which carries its sequence number within the file instead of a log position. Every file except the last ends
// with an empty frame. A Spool is safe for concurrent use.
type Spool struct {
	fs      vfs.FS
	syncing sync.Mutex // held while files are synced or closed

	mu              sync.Mutex
	first, last     int        // numbers of the oldest and newest file
	files           []vfs.File // files that may not be durable; the last one is being written
	dirSynced       bool       // the directory entries of the files are durable
	frames, durable uint64     // frames written to and synced in the last file
	size            int64      // size of the last file
	buf             []byte
	err             error // the first write error
}

const spoolName = "%08d.copy"

var errSpoolClosed = errors.New("spool is closed")

// OpenSpool passes every piece stored in the directory to onPiece, and returns a Spool that appends after them. onPiece
// may retain the pieces. A torn write is truncated, and any files after it or after a missing file are removed. Any
// other damage results in ErrCorrupt.
func OpenSpool(fs vfs.FS, onPiece func(piece []byte) error) (*Spool, error) {
	names, err := fs.List()
	s, continues := &Spool{fs: fs}, true
	for _, name := range names {
		n := 0
		if _, parseErr := fmt.Sscanf(name, spoolName, &n); parseErr != nil || err != nil {
			continue
		}
		if continues = continues && (s.first == 0 || n == s.last+1); continues {
			s.first, s.last = cmp.Or(s.first, n), n
			var synced syncedPrefix
			if continues, err = s.read(name, &synced, onPiece); err == nil {
				err = fs.Resync(name, synced.size)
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

// syncedPrefix finds a prefix of a spool file that is known to be durable. Each frame records how many frames had been
// synced when it was written. To need only constant space, syncedPrefix follows one unconfirmed frame at a time.
type syncedPrefix struct {
	size         int64
	pendingFrame uint64
	pendingEnd   int64
}

// observe accounts for a frame that ends at the given offset.
func (p *syncedPrefix) observe(f *frame, end int64) {
	if f.durable >= p.pendingFrame {
		*p = syncedPrefix{size: p.pendingEnd, pendingFrame: f.end, pendingEnd: end}
	}
}

// read reads one file and reports whether the spool continues in the next file.
func (s *Spool) read(name string, synced *syncedPrefix, onPiece func([]byte) error) (continues bool, err error) {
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
			synced.observe(&next, f.offset)
			s.frames, s.size, err = next.end, f.offset, onPiece(next.body)
		}
	}
	if !errors.Is(err, errNoFrame) {
		return false, err
	}
	rest, err := io.ReadAll(io.LimitReader(f.in, segmentBytes))
	if err == nil && !isTornWrite(rest, s.frames) {
		err = corrupt(name, s.size, "unreadable frame in a part of the file that had been synced")
	}
	return false, err
}

// startFile creates the file with the given number. The caller must hold s.mu if s is already shared.
func (s *Spool) startFile(number int) error {
	f, err := s.fs.Create(fmt.Sprintf(spoolName, number))
	if err != nil {
		return err
	}
	s.files, s.last, s.dirSynced, s.frames, s.durable, s.size =
		append(s.files, f), number, false, 0, 0, int64(magicBytes)
	_, err = f.Write([]byte(spoolMagic))
	return err
}

// Append writes the concatenation of parts as one piece, which must not be empty. After an error, nothing more is
// written.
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

// Bytes returns the number of bytes written since the last Rotate.
func (s *Spool) Bytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

// Rotate starts a new file and returns its number.
func (s *Spool) Rotate() (file int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// An empty frame marks the current file as complete.
	if s.write() == nil {
		s.err = s.startFile(s.last + 1)
	}
	return s.last, s.err
}

// RemoveBefore syncs the spool and removes all files numbered below file. It must not be called concurrently with
// itself.
func (s *Spool) RemoveBefore(file int) error {
	err := s.Sync()
	for ; err == nil && s.first < file; s.first++ {
		// Oldest first, so that a crash leaves no gap.
		err = errors.Join(s.fs.Remove(fmt.Sprintf(spoolName, s.first)), s.fs.SyncDir())
	}
	return err
}

// Sync makes everything written so far durable.
func (s *Spool) Sync() error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	files, dirSynced, last, frames, err := s.files, s.dirSynced, s.last, s.frames, s.err
	if err != nil || dirSynced && frames == s.durable {
		return err
	}
	s.mu.Unlock() // let writers continue during the sync
	for _, f := range files {
		err = errors.Join(err, f.Sync())
	}
	for _, f := range files[:len(files)-1] {
		err = errors.Join(err, f.Close())
	}
	if !dirSynced {
		err = errors.Join(err, s.fs.SyncDir())
	}
	s.mu.Lock()
	if s.files, s.err = s.files[len(files)-1:], cmp.Or(s.err, err); s.last == last {
		s.dirSynced, s.durable = true, frames
	}
	return s.err
}

// Close syncs and closes the spool.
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
