package archive

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
)

// Blob names a sequence of bytes that is stored in objects of partBytes each, except for the last.
type Blob struct {
	Kind BlobKind `json:"kind"`
	// Manifest is the number of the manifest for which the blob was written. For a base backup, it is the newest
	// manifest that existed when the snapshot began.
	Manifest uint64 `json:"manifest"`
	Slot     int    `json:"slot,omitzero"` // the first slot of a base backup
	ID       uint32 `json:"id"`            // random, so that a round that is repeated writes other objects
	Size     int64  `json:"size"`          // in bytes
}

// BlobKind says what a blob holds, and is the directory of its objects.
type BlobKind string

// The kinds of blob.
const (
	ChangesBlob BlobKind = "changes"
	BaseBlob    BlobKind = "bases"
	StateBlob   BlobKind = "state"
)

const (
	baseDir, stateDir = string(BaseBlob) + "/", string(StateBlob) + "/"

	partBytes = 16 << 20
	// maxSize limits sizes and offsets, so that arithmetic on them cannot overflow.
	maxSize = 1 << 56
	// manifestsPerDirectory keeps directories small enough to list with one request.
	manifestsPerDirectory = 1000
)

// numbered returns the name of an object that belongs to a manifest, in a directory with many such objects.
func numbered(dir string, manifest uint64) string {
	return fmt.Sprintf("%s/%06d/%09d", dir, manifest/manifestsPerDirectory, manifest)
}

// partName returns the name of the object with the given index.
func (b Blob) partName(index int64) string {
	switch b.Kind {
	case ChangesBlob:
		return fmt.Sprintf("%s-%08x.%d", numbered(string(b.Kind), b.Manifest), b.ID, index)
	case BaseBlob:
		return fmt.Sprintf("%s/%09d-%05d-%08x.%d", b.Kind, b.Manifest, b.Slot, b.ID, index)
	}
	return fmt.Sprintf("%s/%09d-%08x.%d", StateBlob, b.Manifest, b.ID, index)
}

func (b Blob) parts() int64 { return (b.Size + partBytes - 1) / partBytes }

func (b Blob) partSize(index int64) int64 { return min(partBytes, b.Size-index*partBytes) }

func (b Blob) valid(kind BlobKind) bool {
	return b.Kind == kind && b.Slot >= 0 && b.Size > 0 && b.Size <= maxSize
}

// getPart returns the bytes of one object of a blob.
func (a *Archive) getPart(ctx context.Context, b Blob, index int64) ([]byte, error) {
	payload, err := a.get(ctx, b.partName(index))
	if err == nil && int64(len(payload)) != b.partSize(index) {
		err = fmt.Errorf("it has %d bytes instead of %d", len(payload), b.partSize(index))
		return nil, &ObjectError{b.partName(index), err}
	}
	return payload, err
}

// blobWriter writes a blob. It stores one object while it fills the next, so it holds at most two in memory.
type blobWriter struct {
	ctx     context.Context
	archive *Archive
	blob    Blob
	object  []byte     // the object that is being filled, or nil
	storing chan error // receives the result for the previous object; nil if there is none
}

func (a *Archive) newBlobWriter(ctx context.Context, kind BlobKind, manifest uint64, slot int) *blobWriter {
	return &blobWriter{ctx: ctx, archive: a, blob: Blob{Kind: kind, Manifest: manifest, Slot: slot, ID: rand.Uint32()}}
}

// Write implements io.Writer.
func (w *blobWriter) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		if w.object == nil {
			w.object = newObject()
		}
		n := min(len(p)-written, headerBytes+partBytes-len(w.object))
		if needed := n + trailerBytes; cap(w.object)-len(w.object) < needed { // Append would grow it by too little.
			w.object = slices.Grow(w.object, max(needed, min(len(w.object), partBytes-len(w.object))))
		}
		w.object = append(w.object, p[written:written+n]...)
		written += n
		w.blob.Size += int64(n)
		if w.blob.Size%partBytes == 0 {
			if err := w.store(); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

// store starts storing the current object, once the previous object has been stored.
func (w *blobWriter) store() error {
	if err := w.wait(); err != nil || w.object == nil {
		return err
	}
	name, object, done := w.blob.partName(w.blob.parts()-1), w.object, make(chan error, 1)
	w.object, w.storing = nil, done
	go func() { done <- w.archive.create(w.ctx, name, object) }()
	return nil
}

// wait waits until no object is being stored.
func (w *blobWriter) wait() error {
	done := w.storing
	if done == nil {
		return nil
	}
	w.storing = nil
	return <-done
}

// finish stores the rest of the blob, unless writing it has failed with err, and waits for all of its objects.
func (w *blobWriter) finish(err error) (Blob, error) {
	if err == nil {
		err = w.store()
	}
	if storeErr := w.wait(); err == nil {
		err = storeErr
	}
	return w.blob, err
}

// countingWriter counts the bytes that pass through it.
type countingWriter struct {
	io.Writer
	n uint64
}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.n += uint64(len(p))
	return w.Writer.Write(p)
}

// WriteBase writes a base backup of the range that starts at the given slot. snapshot must write its operations.
// manifest is the number of the newest manifest. The caller must set the result's Position.
func (a *Archive) WriteBase(
	ctx context.Context, manifest uint64, slot int, snapshot func(io.Writer) error,
) (Base, error) {
	w, counter := a.newBlobWriter(ctx, BaseBlob, manifest, slot), countingWriter{}
	blob, err := w.finish(compress(w, func(compressor io.Writer) error {
		counter.Writer = compressor
		return snapshot(&counter)
	}))
	return Base{Blob: blob, Length: counter.n}, err
}

// Changes is the result of WriteChanges.
type Changes struct {
	// Sections has an element for each shard, which is zero if the shard has no changes.
	Sections []Section
	// Inline holds the sections if they have not been stored. It must become part of Manifest.Inline, and the offsets
	// of the sections must be adjusted accordingly.
	Inline []byte
}

// WriteChanges compresses the changes of several shards, each given in pieces, for the manifest with the given number.
// It stores them in one blob, unless that would have at most inlineLimit bytes. afterPiece is called after each piece.
func (a *Archive) WriteChanges(
	ctx context.Context, manifest uint64, shards [][][]byte, inlineLimit int, afterPiece func(),
) (Changes, error) {
	w := a.newBlobWriter(ctx, ChangesBlob, manifest, 0)
	changes := Changes{Sections: make([]Section, len(shards))}
	var err error
	for i := 0; i < len(shards) && err == nil; i++ {
		if len(shards[i]) > 0 {
			changes.Sections[i], err = w.writeSection(shards[i], afterPiece)
		}
	}
	if err == nil && w.blob.Size <= int64(min(inlineLimit, partBytes-1)) {
		if w.object != nil {
			changes.Inline = w.object[headerBytes:]
		}
		return changes, nil
	}
	blob, err := w.finish(err)
	for i := range changes.Sections {
		if changes.Sections[i].Length > 0 {
			changes.Sections[i].Blob = blob
		}
	}
	return changes, err
}

func (w *blobWriter) writeSection(pieces [][]byte, afterPiece func()) (Section, error) {
	s := Section{Offset: w.blob.Size}
	err := compress(w, func(compressor io.Writer) error {
		for _, piece := range pieces {
			if _, err := compressor.Write(piece); err != nil {
				return err
			}
			s.Length += uint64(len(piece))
			afterPiece()
		}
		return nil
	})
	s.Size = w.blob.Size - s.Offset
	return s, err
}
