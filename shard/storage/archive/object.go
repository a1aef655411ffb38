package archive

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// Archive is an archive in a store. It has no state of its own, and is safe for concurrent use.
type Archive struct{ store objectstore.Store }

// New returns the archive in a store, without accessing it.
func New(store objectstore.Store) *Archive { return &Archive{store} }

// An object consists of magic, the format's version in one byte, the payload, and the CRC-32C of the object's name and
// of all that precedes it. A later version must keep this much, so that an older release can tell it from damage.
const (
	magic         = "TROUPE"
	formatVersion = 1
	headerBytes   = len(magic) + 1
	trailerBytes  = 4
)

// requestTimeout limits each request to the store. It allows for a full object at 300 kB/s.
const requestTimeout = time.Minute

var errTimeout = fmt.Errorf("the store has not responded within %v", requestTimeout)

// ObjectError means that an object is missing or corrupt. It does not cover a store that cannot be reached.
type ObjectError struct {
	Name string
	Err  error // fs.ErrNotExist if the object is missing
}

func (e *ObjectError) Error() string {
	if errors.Is(e.Err, fs.ErrNotExist) {
		return fmt.Sprintf("object %s is missing", e.Name)
	}
	return fmt.Sprintf("object %s is corrupt: %v", e.Name, e.Err)
}

func (e *ObjectError) Unwrap() error { return e.Err }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(name string, b []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(name), castagnoli), castagnoli, b)
}

// newObject returns the header of an object, to which the payload must be appended.
func newObject() []byte { return append([]byte(magic), formatVersion) }

// create completes an object that began with newObject, and stores it. It takes ownership of the memory.
func (a *Archive) create(ctx context.Context, name string, object []byte) error {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	if err := a.store.Create(ctx, name, binary.LittleEndian.AppendUint32(object, checksum(name, object))); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// get returns the payload of an object.
func (a *Archive) get(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	object, err := a.store.Get(ctx, name)
	end := len(object) - trailerBytes
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, objectstore.ErrTooLarge):
		return nil, &ObjectError{name, err}
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	case end < headerBytes || string(object[:len(magic)]) != magic:
		return nil, &ObjectError{name, errors.New("it is truncated or was not written by Troupe")}
	case binary.LittleEndian.Uint32(object[end:]) != checksum(name, object[:end]):
		return nil, &ObjectError{name, errors.New("its checksum does not match, so it is truncated or has changed")}
	case object[len(magic)] > formatVersion:
		return nil, fmt.Errorf("object %s has format version %d, but this release reads only up to version %d; "+
			"upgrade Troupe", name, object[len(magic)], formatVersion)
	}
	return object[headerBytes:end], nil
}

func (a *Archive) list(ctx context.Context, dir string) ([]string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	names, err := a.store.List(ctx, dir)
	if err != nil {
		return nil, fmt.Errorf("list objects: %w", err)
	}
	return names, nil
}

// sizes returns the sizes of the objects in the given directories, by their full names.
func (a *Archive) sizes(ctx context.Context, dirs ...string) (map[string]int64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	all := map[string]int64{}
	for _, dir := range dirs {
		sizes, err := a.store.Sizes(ctx, dir)
		if err != nil {
			return nil, fmt.Errorf("list objects: %w", err)
		}
		for name, size := range sizes { // iteration order does not matter
			all[dir+name] = size
		}
	}
	return all, nil
}

// idName is the name of the object that holds the archive's ID.
const idName = "troupe-archive"

// ID returns the archive's ID. The error matches fs.ErrNotExist if the store has no archive.
func (a *Archive) ID(ctx context.Context) (uint64, error) {
	payload, err := a.get(ctx, idName)
	if err != nil {
		return 0, err
	}
	if len(payload) != 8 {
		return 0, &ObjectError{idName, errMalformed}
	}
	return binary.LittleEndian.Uint64(payload), nil
}

var errMalformed = errors.New("it is malformed")

// Init creates the archive if the store is empty or has only what is left of an archive, and returns its ID. It fails
// if the store has other contents, cannot be written, or allows an object to be overwritten.
func (a *Archive) Init(ctx context.Context) (id uint64, err error) {
	if id, err = a.ID(ctx); errors.Is(err, fs.ErrNotExist) {
		if err = a.createIfEmpty(ctx); err == nil {
			id, err = a.ID(ctx)
		}
	}
	if err != nil {
		return 0, err
	}
	switch err := a.createID(ctx, id); {
	case err == nil:
		return 0, errors.New("the store allows an existing object to be overwritten, so two writers could corrupt " +
			"the archive; use a store that supports conditional writes")
	case !errors.Is(err, fs.ErrExist):
		return 0, err
	}
	return id, nil
}

func (a *Archive) createIfEmpty(ctx context.Context) error {
	names, err := a.list(ctx, "")
	if err != nil {
		return err
	}
	own := []string{idName, manifestDir + "/", string(ChangesBlob) + "/", baseDir, stateDir}
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(own, name) })
	if len(names) > 0 {
		return fmt.Errorf("the location is neither empty nor an archive: it contains %q but no %q; move its "+
			"contents away, or choose another location", names[0], idName)
	}
	if err := a.createID(ctx, rand.Uint64()); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (a *Archive) createID(ctx context.Context, id uint64) error {
	return a.create(ctx, idName, binary.LittleEndian.AppendUint64(newObject(), id))
}
