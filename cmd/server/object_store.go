package server

import (
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/location"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3"
)

// OpenStore returns the store of the backup archive at a URL; see location.Parse for its syntax and the errors. It is
// cheap, and accesses neither the store nor its credentials.
func OpenStore(url string) (objectstore.Store, error) {
	l, err := location.Parse(url)
	switch {
	case err != nil:
		return nil, err
	case l.Bucket != "":
		return s3.New(l.Bucket, l.Prefix), nil
	}
	return objectstore.NewDir(l.Dir), nil
}
