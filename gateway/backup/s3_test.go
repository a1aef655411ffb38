package backup_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3test"
)

func TestBackupToS3(t *testing.T) {
	const url = "s3://" + s3test.Bucket + "/shop"
	s3test.Serve(t, s3test.Handler(t))
	store, err := server.OpenStore(url)
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{archive: archive.New(store), node: servertest.Start(t)}
	f.Client = servertest.Dial(t, f.node)
	f.Match("CONFIG SET backup-url s3://missing/shop", "^-ERR .*bucket missing: it does not exist")
	refusal := f.Do("CONFIG SET backup-url s3://key:" + s3test.SecretKey + "@backups/shop")
	if !strings.Contains(refusal, "must not contain credentials") || strings.Contains(refusal, s3test.SecretKey) {
		t.Errorf("a URL with credentials gets the reply %s", refusal)
	}

	f.Expect("SET before 1", "+OK")
	f.Expect("CONFIG SET backup-interval 100ms backup-url "+url, "+OK")
	f.awaitKey("before")
	f.Expect("RENAME before after", "+OK")
	if _, keys := f.awaitKey("after"); len(keys) != 1 {
		t.Errorf("the point has the keys %v", keys)
	}
	for _, command := range []string{"CONFIG GET *", "INFO everything", "TROUPE STATUS"} {
		if text := f.Do(command); strings.Contains(text, s3test.AccessKey) || strings.Contains(text, s3test.SecretKey) {
			t.Errorf("%s shows the credentials", command)
		}
	}
}
