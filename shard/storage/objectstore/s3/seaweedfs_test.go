package s3_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3test"
)

func TestMain(m *testing.M) {
	reaper.Start()
	os.Exit(m.Run())
}

// TestSeaweedFS runs the contract against a real server, which also verifies signatures and checksums. It is
// slow, because the server takes seconds to settle each round of racing creates.
func TestSeaweedFS(t *testing.T) {
	slowtest.Nightly(t)
	program := os.Getenv("TROUPE_SEAWEEDFS")
	if program == "" {
		t.Skip("set TROUPE_SEAWEEDFS to the path of the program weed")
	}
	address := startSeaweedFS(t, program)
	s3test.Configure(t, "http://"+address)
	client, err := minio.New(address,
		&minio.Options{Creds: credentials.NewStaticV4(s3test.AccessKey, s3test.SecretKey, "")})
	must(t, err)
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		err := client.MakeBucket(t.Context(), s3test.Bucket, minio.MakeBucketOptions{})
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	objectstoretest.CheckContract(t, withoutEmptyDirectories{openS3(t, "/eu/shop")})

	expectFailure(t, s3.New("missing", ""), "it does not exist")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	expectFailure(t, openS3(t, ""), "the credentials are wrong")
}

// withoutEmptyDirectories hides the empty directories that SeaweedFS has yet to remove.
type withoutEmptyDirectories struct{ objectstore.Store }

func (s withoutEmptyDirectories) List(ctx context.Context, dir string) (kept []string, _ error) {
	names, err := s.Store.List(ctx, dir)
	for _, name := range names {
		if strings.HasSuffix(name, "/") {
			if inside, err := s.List(ctx, dir+name); err == nil && len(inside) == 0 {
				continue
			}
		}
		kept = append(kept, name)
	}
	return kept, err
}

// startSeaweedFS starts a server on the loopback interface, and returns the address of its S3 port.
func startSeaweedFS(t *testing.T, program string) (address string) {
	dir := t.TempDir()
	identities := writeFile(t, fmt.Sprintf(`{"identities": [{"name": "test", "actions": ["Admin"], `+
		`"credentials": [{"accessKey": %q, "secretKey": %q}]}]}`, s3test.AccessKey, s3test.SecretKey))
	cmd := exec.Command(program, "server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-dir="+dir, "-s3.config="+identities, "-s3.port.iceberg=0", "-master.volumeSizeLimitMB=64", "-volume.max=32",
		"-filer.localSocket="+filepath.Join(dir, "filer"), "-s3.localSocket="+filepath.Join(dir, "s3"))
	services := []string{"s3", "master", "volume", "filer"}
	ports, err := freeport.Find(2 * len(services))
	must(t, err)
	for i, service := range services {
		cmd.Args = append(cmd.Args,
			fmt.Sprintf("-%s.port=%d", service, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", service, ports[2*i+1]))
	}
	var output bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"HOME=" + dir, "TMPDIR=" + dir}, &output, &output
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("the output of SeaweedFS:\n%s", &output)
		}
	})
	return fmt.Sprint("127.0.0.1:", ports[0])
}
