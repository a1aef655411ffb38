// Package s3test runs an S3 server in the process of a test.
package s3test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// The bucket that Handler has, and the credentials that Configure sets.
const (
	Bucket    = "backups"
	AccessKey = "AKIATESTACCESSKEY"
	SecretKey = "test-secret-key"
)

// Handler returns an S3 server that has one empty bucket in memory. It accepts any credentials.
func Handler(t testing.TB) http.Handler {
	backend := s3mem.New()
	if err := backend.CreateBucket(Bucket); err != nil {
		t.Fatal(err)
	}
	return gofakes3.New(backend).Server()
}

// Serve serves handler on the loopback interface until the test ends, and calls Configure with its address.
func Serve(t testing.TB, handler http.Handler) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	Configure(t, server.URL)
}

// Configure is like Isolate until the test ends, but points the S3 stores to endpoint. The test must not be parallel.
func Configure(t testing.TB, endpoint string) {
	t.Setenv("HOME", t.TempDir())
	configure(t.Setenv, endpoint)
}

// Isolate keeps the process and its children from contacting AWS or the instance metadata service, by replacing the
// developer's AWS configuration and pointing the S3 stores to a closed port. Call it from the TestMain of a package
// whose tests may use an s3:// URL, such as one from an example.
func Isolate() {
	configure(func(name, value string) { os.Setenv(name, value) }, "http://127.0.0.1:1")
}

func configure(setenv func(name, value string), endpoint string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			setenv(name, "")
		}
	}
	setenv("AWS_EC2_METADATA_DISABLED", "true")
	setenv("AWS_ENDPOINT_URL", endpoint)
	setenv("AWS_ACCESS_KEY_ID", AccessKey)
	setenv("AWS_SECRET_ACCESS_KEY", SecretKey)
}
