package objectstore_test

import (
	"path/filepath"
	"testing"

	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

func TestDirectory(t *testing.T) {
	objectstoretest.CheckContract(t, objectstore.NewDir(filepath.Join(t.TempDir(), "missing", "archive")))
}

func TestMemory(t *testing.T) { objectstoretest.CheckContract(t, &objectstoretest.Memory{}) }
