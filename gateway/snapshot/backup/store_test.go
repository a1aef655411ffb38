package backup

import (
	"strings"
	"testing"
	"time"
)

func TestDirectoryBelongsToOneCluster(t *testing.T) {
	s, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const emptyRDB = "REDIS0009\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for i, cluster := range []string{"shop", "blog", "shop"} {
		_, err := s.Add(cluster, time.Unix(int64(i), 0), false, strings.NewReader(emptyRDB))
		if (err != nil) != (cluster == "blog") {
			t.Errorf("backup %d, of %s: got error %v", i, cluster, err)
		}
	}
}
