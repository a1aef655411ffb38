package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Point is a restore point that has been downloaded. It is safe for concurrent use.
type Point struct {
	Manifest *Manifest
	State    *State // nil if it is damaged
	// Damage is nil without DownloadOptions.TolerateDamage.
	Damage *PointDamage

	file        File
	memoryLimit int64
	sections    [][]storedSection  // by range, those after its base backup, in order
	parts       map[blobPart]int64 // the offset of each object in the file
	readers     []*RangeReader     // by range, each at the point and not settled; nil if damaged
}

// Rebuild returns the keys of the range with the given index, which the caller must close. The keyspace's time is 0, so
// that no key counts as expired. It has the definitions of its own shard, which may have lost them.
func (p *Point) Rebuild(ctx context.Context, index int, makers *keyspace.Makers) (*keyspace.Keyspace, error) {
	r := &p.Manifest.Ranges[index]
	ks := keyspace.New(r.First, r.Slots, rand.Uint64())
	importer := keyspace.NewArchiveImport(ks, makers, p.memoryLimit)
	emit := func(ops []byte) (err error) {
		defer func() { // Values are validated, but a forged archive must not be able to crash a standby's leader.
			if failure := recover(); failure != nil {
				err = fmt.Errorf("its operations cannot be applied: %v", failure)
			}
		}()
		return importer.Apply(ops)
	}
	reader := NewRangeReader(r.First, r.Slots, p.memoryLimit)
	reader.definitions = true
	err := p.readHistory(ctx, index, reader, emit)
	if err == nil {
		err = blame(ctx, ManifestName(p.Manifest.Number), reader.Settle(p.readers, emit))
	}
	if err == nil {
		err = blame(ctx, ManifestName(p.Manifest.Number), importer.FinishArchived())
	}
	if err != nil {
		ks.Close()
		return nil, err
	}
	return ks, nil
}

// readHistory passes the base backup and the sections of a range to a new reader.
func (p *Point) readHistory(ctx context.Context, index int, reader *RangeReader, emit Emit) error {
	r := &p.Manifest.Ranges[index]
	var buffer []byte
	read := func(src io.Reader) (err error) {
		buffer, err = reader.Read(src, buffer, emit)
		return err
	}
	base := Section{Blob: r.Base.Blob, Size: r.Base.Blob.Size, Length: r.Base.Length}
	if _, err := readSection(ctx, p.open(base), base.Length, 0, r.Base.Position, read); err != nil {
		return blame(ctx, base.Blob.partName(0), err)
	}
	return p.readSections(ctx, index, r.Base.Position, read)
}

// readSections passes to read the changes of a range from a position up to the point.
func (p *Point) readSections(ctx context.Context, index int, at backlog.Position, read func(io.Reader) error) error {
	for _, s := range p.sections[index] {
		name, start := ManifestName(s.manifest), s.end.Offset-s.Length
		if start > at.Offset || s.end.Offset < at.Offset {
			return &ObjectError{name, errBrokenHistory}
		}
		if s.Blob != (Blob{}) {
			name = s.Blob.partName(s.Offset / partBytes)
		}
		var err error
		at, err = readSection(ctx, p.open(s.Section), s.Length, at.Offset-start, at, read)
		if err == nil && at != s.end {
			err = errBrokenHistory
		}
		if err != nil {
			return blame(ctx, name, err)
		}
	}
	if at != p.Manifest.Ranges[index].End {
		return &ObjectError{ManifestName(p.Manifest.Number), errBrokenHistory}
	}
	return nil
}

var errBrokenHistory = errors.New("its changes do not continue those before it")

// blame attributes an error to the object that was being read, unless the error has another cause. err may be nil.
func blame(ctx context.Context, name string, err error) error {
	if _, local := errors.AsType[fileError](err); err == nil || local || ctx.Err() != nil {
		return err
	}
	if errors.Is(err, ErrMemoryLimit) {
		return fmt.Errorf("%w to read object %s", err, name)
	}
	if damage, named := errors.AsType[*ObjectError](err); named {
		return damage
	}
	return &ObjectError{name, err}
}

// fileError is an error of the temporary file.
type fileError struct{ error }

// readSection decompresses src, which must yield length bytes, and passes all but the first skip bytes to read. It
// returns the position that follows from by those bytes.
func readSection(
	ctx context.Context, src io.Reader, length, skip uint64, from backlog.Position, read func(io.Reader) error,
) (backlog.Position, error) {
	tracked := &trackingReader{ctx: ctx, at: from}
	err := decompress(src, func(r io.Reader) error {
		if _, err := io.CopyN(io.Discard, r, int64(skip)); err != nil {
			return err
		}
		tracked.src = io.LimitReader(r, int64(length-skip))
		return read(tracked)
	})
	if err == nil && tracked.at.Offset-from.Offset != length-skip {
		err = io.ErrUnexpectedEOF
	}
	return tracked.at, err
}

// trackingReader advances a position by the bytes that are read through it, and fails once ctx is done.
type trackingReader struct {
	ctx context.Context
	src io.Reader
	at  backlog.Position
}

func (r *trackingReader) Read(b []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	n, err := r.src.Read(b)
	r.at = r.at.After(b[:n])
	return n, err
}

// open returns the stored bytes of a section.
func (p *Point) open(s Section) io.Reader { return &sectionReader{p, s} }

// sectionReader reads from the file what is left of a section.
type sectionReader struct {
	point *Point
	rest  Section
}

func (r *sectionReader) Read(b []byte) (int, error) {
	s := &r.rest
	if s.Size == 0 {
		return 0, io.EOF
	}
	offset, n := s.Offset, min(int64(len(b)), s.Size)
	if s.Blob != (Blob{}) {
		start, found := r.point.parts[blobPart{s.Blob, s.Offset / partBytes}]
		if !found {
			return 0, r.point.Damage.objects[s.Blob.partName(s.Offset/partBytes)]
		}
		offset = start + s.Offset%partBytes
		n = min(n, partBytes-s.Offset%partBytes)
	}
	if read, err := r.point.file.ReadAt(b[:n], offset); int64(read) < n {
		return 0, fileError{fmt.Errorf("read temporary file: %w", err)}
	}
	s.Offset, s.Size = s.Offset+n, s.Size-n
	return int(n), nil
}
