// Package objectstore stores the immutable objects of a backup archive.
package objectstore

import (
	"context"
	"fmt"
)

// Store is a set of named objects. A name consists of parts that are separated by slashes, and all parts but the last
// are called directories. The methods are safe for concurrent use, and return promptly once their context is done.
type Store interface {
	// Create stores an object durably and atomically. If the name exists, it changes nothing and returns an error that
	// matches fs.ErrExist. After any other error, the object may or may not exist, and the store may still be reading
	// data, so the caller must not modify it.
	Create(ctx context.Context, name string, data []byte) error
	// Get returns an object. The error matches fs.ErrNotExist if there is none, and ErrTooLarge if it is too large.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the last parts of the names of the objects and directories in dir, in order. The names of
	// directories end in a slash, as must dir unless it is "", the root. A directory that does not exist is empty.
	List(ctx context.Context, dir string) ([]string, error)
	// Sizes returns the size in bytes of each object in dir, by the last part of its name. It leaves out directories.
	Sizes(ctx context.Context, dir string) (map[string]int64, error)
	// Available returns the free space in bytes, or vfs.Unlimited if the store reports no limit.
	Available(ctx context.Context) (int64, error)
	// Delete removes an object, if it exists. A directory disappears with its last object, but callers must not rely
	// on that, because some S3 servers remove empty directories in the background.
	Delete(ctx context.Context, name string) error
}

// MaxObjectBytes is the size of the largest object.
const MaxObjectBytes = 17 << 20

// ErrTooLarge means that an object has more than MaxObjectBytes.
var ErrTooLarge = fmt.Errorf("object is larger than %d MiB", MaxObjectBytes>>20)
