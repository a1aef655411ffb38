// Package s3 stores objects in Amazon S3 or a compatible server.
package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// bucket is an objectstore.Store in a bucket of Amazon S3 or of a compatible server, which must support conditional
// writes.
type bucket struct {
	name, prefix string
	running      objectstore.Limiter

	mu     sync.Mutex
	client *minio.Core // nil until the first operation
}

// New returns the store in the bucket with the given name. prefix is empty or ends in a slash. The store reads the
// AWS_* environment variables when it is first used.
func New(name, prefix string) objectstore.Store {
	return &bucket{name: name, prefix: prefix, running: make(objectstore.Limiter, objectstore.MaxRunning)}
}

const (
	// maxAttempts limits how often an operation is tried. The pause after a failure starts at firstPause and doubles.
	maxAttempts = 4
	firstPause  = 100 * time.Millisecond
	// maxListed limits the names in one directory, and with them the memory that a faulty server can tie up.
	maxListed = 1 << 20
	// writerHeader holds a random value that identifies the call of Create that has stored an object.
	writerHeader = "X-Amz-Meta-Troupe-Writer"
)

// errTooManyNames means that a directory has more than maxListed names.
var errTooManyNames = fmt.Errorf("a directory has more than %d objects", maxListed)

// connect returns the client. It tries again after a failure, because the operator may have supplied a missing file.
func (b *bucket) connect() (_ *minio.Core, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client == nil {
		b.client, err = newClient()
	}
	return b.client, err
}

// request calls attempt until it succeeds or fails permanently, but at most maxAttempts times. The client does not
// retry by itself, because it would cover neither a conflict nor a response that breaks off.
func request[T any](ctx context.Context, b *bucket, attempt func(*minio.Core) (T, error)) (T, error) {
	// The client can block regardless of ctx while another request is fetching credentials.
	return objectstore.Interruptibly(ctx, b.running, func() (zero T, _ error) {
		client, err := b.connect()
		if err != nil {
			return zero, err
		}
		for i := 0; ; i++ {
			result, err := attempt(client)
			switch {
			case ctx.Err() != nil: // A listing then ends early without an error.
				return zero, context.Cause(ctx)
			case err == nil:
				return result, nil
			case i+1 == maxAttempts || !isTransient(err):
				return zero, b.explain(err)
			}
			select {
			case <-time.After(firstPause << i):
			case <-ctx.Done():
				return zero, context.Cause(ctx)
			}
		}
	})
}

// Create implements objectstore.Store. An attempt whose response was lost may have stored the object, so that the next
// attempt finds the name taken. Create recognizes its own object by writerHeader, and then succeeds.
func (b *bucket) Create(ctx context.Context, name string, data []byte) error {
	key, writer, sum := b.prefix+name, rand.Text(), md5.Sum(data)
	// The signature covers Content-MD5, so a second hash of the data would only cost time.
	options := minio.PutObjectOptions{UserMetadata: map[string]string{writerHeader: writer}, DisableContentSha256: true}
	options.SetMatchETagExcept("*")
	created, err := request(ctx, b, func(client *minio.Core) (bool, error) {
		_, err := client.PutObject(ctx, b.name, key, bytes.NewReader(data), int64(len(data)),
			base64.StdEncoding.EncodeToString(sum[:]), "", options)
		if minio.ToErrorResponse(err).StatusCode != http.StatusPreconditionFailed {
			return true, err
		}
		existing, err := client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		return existing.Metadata.Get(writerHeader) == writer, err
	})
	if err == nil && !created {
		return fs.ErrExist
	}
	return err
}

// Get implements objectstore.Store.
func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	return request(ctx, b, func(client *minio.Core) ([]byte, error) {
		body, info, _, err := client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
		if isNoSuchKey(err) {
			return nil, fs.ErrNotExist
		}
		if err != nil {
			return nil, err
		}
		defer body.Close()
		if info.Size > objectstore.MaxObjectBytes {
			return nil, objectstore.ErrTooLarge
		}
		// The size is -1 if a proxy has removed it. The buffer does not grow while it has room for MinRead bytes.
		data := bytes.NewBuffer(make([]byte, 0, max(info.Size, 0)+bytes.MinRead))
		_, err = data.ReadFrom(io.LimitReader(body, objectstore.MaxObjectBytes+1))
		if data.Len() > objectstore.MaxObjectBytes {
			return nil, objectstore.ErrTooLarge
		}
		return data.Bytes(), err
	})
}

// List implements objectstore.Store.
func (b *bucket) List(ctx context.Context, dir string) ([]string, error) {
	sizes, err := b.list(ctx, dir)
	return slices.Sorted(maps.Keys(sizes)), err
}

// Sizes implements objectstore.Store.
func (b *bucket) Sizes(ctx context.Context, dir string) (map[string]int64, error) {
	sizes, err := b.list(ctx, dir)
	maps.DeleteFunc(sizes, func(name string, _ int64) bool { return strings.HasSuffix(name, "/") })
	return sizes, err
}

// list returns the objects in dir with their sizes, and its directories.
func (b *bucket) list(ctx context.Context, dir string) (map[string]int64, error) {
	options := minio.ListObjectsOptions{Prefix: b.prefix + dir, FetchOwner: new(false)}
	return request(ctx, b, func(client *minio.Core) (map[string]int64, error) {
		sizes, listed := map[string]int64{}, 0
		for object := range client.ListObjectsIter(ctx, b.name, options) {
			switch name := strings.TrimPrefix(object.Key, options.Prefix); {
			case object.Err != nil:
				return nil, object.Err
			case listed == maxListed:
				return nil, errTooManyNames
			case name != "": // Web consoles represent a directory as an empty object with its name.
				sizes[name] = object.Size
				listed++
			}
		}
		return sizes, nil
	})
}

// Available implements objectstore.Store. The S3 protocol has no way to ask for a quota.
func (b *bucket) Available(context.Context) (int64, error) { return vfs.Unlimited, nil }

// Delete implements objectstore.Store.
func (b *bucket) Delete(ctx context.Context, name string) error {
	_, err := request(ctx, b, func(client *minio.Core) (struct{}, error) {
		err := client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
		if isNoSuchKey(err) { // Amazon S3 reports success instead, but not all compatible servers do.
			err = nil
		}
		return struct{}{}, err
	})
	return err
}

// isNoSuchKey reports whether the server has said that an object does not exist. The client gives the same code to any
// 404 that is not an S3 error, as from a proxy or a wrong endpoint, but such a response proves nothing.
func isNoSuchKey(err error) bool {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response.Code == minio.NoSuchKey && response.XMLName.Local != ""
}
