package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/troupedb/troupe/actors/topology"
)

// Cursor is the state of a reader that has emitted every change up to a manifest. It is immutable.
type Cursor struct {
	Manifest *Manifest
	ranges   []rangeState // in the order of Manifest.Ranges
}

// rangeState is a settled RangeReader. Its JSON encoding is stored in the shards of a standby.
type rangeState struct {
	KeyPatterns string `json:"key_patterns,omitempty"`
	Tables      []byte `json:"tables"` // see txn.Tables.AppendSnapshot
}

// reader returns a reader in state s for the given range, which may be a part of the original one.
func (s *rangeState) reader(r *Range, memoryLimit int64) (_ *RangeReader, err error) {
	reader := NewRangeReader(r.First, r.Slots, memoryLimit)
	if reader.patterns, err = topology.DecodeKeyPatterns(s.KeyPatterns); err != nil {
		return nil, err
	}
	return reader, reader.applyTxns(s.Tables, func([]byte) error { return errMalformed })
}

// state returns a copy of the reader's state.
func (r *RangeReader) state() rangeState {
	return rangeState{r.patterns.Encode(), r.tables.AppendSnapshot(nil)}
}

// Cursor returns the cursor that follows the keys that Rebuild returns.
func (p *Point) Cursor(ctx context.Context) (*Cursor, error) {
	c := &Cursor{Manifest: p.Manifest}
	for i, original := range p.readers {
		state := original.state()
		reader, err := state.reader(&p.Manifest.Ranges[i], p.memoryLimit)
		if err == nil {
			err = reader.Settle(p.readers, func([]byte) error { return context.Cause(ctx) })
		}
		if err != nil {
			return nil, blame(ctx, ManifestName(p.Manifest.Number), err)
		}
		c.ranges = append(c.ranges, reader.state())
	}
	return c, nil
}

// Encode returns the state of the cursor, without its manifest.
func (c *Cursor) Encode() []byte {
	text, _ := json.Marshal(c.ranges) // The encoding of these types cannot fail.
	return text
}

// DecodeCursor reverses Cursor.Encode for a cursor at the manifest m.
func DecodeCursor(m *Manifest, encoded []byte) (*Cursor, error) {
	c := &Cursor{Manifest: m}
	if err := json.Unmarshal(encoded, &c.ranges); err != nil || len(c.ranges) != len(m.Ranges) {
		return nil, errors.New("the cursor does not belong to the manifest")
	}
	return c, nil
}

// HasKeyPatterns reports whether exactly the active ones of the given key patterns are in force in every range.
func (c *Cursor) HasKeyPatterns(patterns *topology.KeyPatterns) bool {
	for i := range c.ranges {
		inRange, err := topology.DecodeKeyPatterns(c.ranges[i].KeyPatterns)
		if err != nil || !inRange.SameActive(patterns) {
			return false
		}
	}
	return true
}

// ErrGap means that a manifest is not the restore point that follows a cursor, because some changes are not in the
// archive or an import was loading.
var ErrGap = errors.New("the archive has a gap")

// Advance reads the changes between a cursor and next, which must be the following manifest. It returns the cursor at
// next, and for each range of next its plain operations; see Emit. Together they contain whole transactions.
//
// limit is in bytes, and applies separately to the objects, the operations and the transaction tables. If one of them
// exceeds it, the error matches ErrMemoryLimit. Other errors are ErrGap, an *ObjectError, those of the store, and
// one for a point of a later release.
func (a *Archive) Advance(ctx context.Context, c *Cursor, next *Manifest, limit int64) (*Cursor, [][]byte, error) {
	if err := next.checkVersion(); err != nil {
		return nil, nil, err
	}
	p, err := a.downloadChanges(ctx, c.Manifest, next, limit)
	if err != nil {
		return nil, nil, err
	}
	changes, opsBytes, tableBytes := make([][]byte, len(next.Ranges)), int64(0), int64(0)
	emitter := func(index int) Emit {
		return func(ops []byte) error {
			opsBytes += int64(len(ops))
			if opsBytes > limit {
				return ErrMemoryLimit
			}
			changes[index] = append(changes[index], ops...)
			return nil
		}
	}
	var buffer []byte
	for i, parent := 0, 0; i < len(next.Ranges); i++ {
		r := &next.Ranges[i]
		for c.Manifest.Ranges[parent].First+c.Manifest.Ranges[parent].Slots <= r.First {
			parent++
		}
		reader, err := c.ranges[parent].reader(r, limit)
		if err != nil {
			return nil, nil, &ObjectError{ManifestName(c.Manifest.Number), err}
		}
		err = p.readSections(ctx, i, c.Manifest.Ranges[parent].End, func(src io.Reader) (err error) {
			buffer, err = reader.Read(src, buffer, emitter(i))
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		p.readers, tableBytes = append(p.readers, reader), tableBytes+reader.tables.MemBytes()
		if tableBytes > limit {
			return nil, nil, ErrMemoryLimit
		}
	}
	after := &Cursor{Manifest: next}
	for i, reader := range p.readers {
		if err := reader.Settle(p.readers, emitter(i)); err != nil {
			return nil, nil, blame(ctx, ManifestName(next.Number), err)
		}
		after.ranges = append(after.ranges, reader.state())
	}
	return after, changes, nil
}

// downloadChanges copies the sections of next into memory. The result has neither base backups nor readers.
func (a *Archive) downloadChanges(ctx context.Context, previous, next *Manifest, limit int64) (*Point, error) {
	p := &Point{
		Manifest: next, file: &memoryFile{*bytes.NewBuffer(bytes.Clone(next.Inline))},
		sections: make([][]storedSection, len(next.Ranges)), parts: map[blobPart]int64{},
	}
	d := &download{Point: p, archive: a, size: int64(len(next.Inline)), blobs: map[Blob]struct{}{}}
	var stored, length int64
	for i := range next.Ranges {
		r := &next.Ranges[i]
		if next.Loading || r.Since > previous.Number || previous.Covering(r.First, r.Slots) == nil {
			return nil, ErrGap
		}
		if r.Section.Length == 0 {
			continue
		}
		p.sections[i] = []storedSection{{r.Section, next.Number, r.End}}
		if _, known := d.blobs[r.Section.Blob]; !known && r.Section.Blob != (Blob{}) {
			d.blobs[r.Section.Blob], stored = struct{}{}, stored+r.Section.Blob.Size
		}
		length += int64(r.Section.Length)
		if max(stored, length) > limit {
			return nil, ErrMemoryLimit
		}
	}
	return p, d.copyBlobs(ctx)
}

// memoryFile is a File in memory.
type memoryFile struct{ bytes.Buffer }

func (f *memoryFile) ReadAt(b []byte, offset int64) (int, error) {
	return bytes.NewReader(f.Bytes()).ReadAt(b, offset)
}
