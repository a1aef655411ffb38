package objectstore_test

import (
	"path/filepath"
	"testing"

	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

func TestDirectory(t *testing.T) {
	store, err := objectstore.Open(filepath.Join(t.TempDir(), "missing", "archive"))
	if err != nil {
		t.Fatal(err)
	}
	objectstoretest.CheckContract(t, store)
}

func TestMemory(t *testing.T) { objectstoretest.CheckContract(t, &objectstoretest.Memory{}) }
