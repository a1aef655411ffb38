package s3_test

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/location"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3test"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openS3(t *testing.T, prefix string) objectstore.Store {
	t.Helper()
	l, err := location.Parse("s3://" + s3test.Bucket + prefix)
	must(t, err)
	return s3.New(l.Bucket, l.Prefix)
}

func writeFile(t *testing.T, text string) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// serveThrough starts an S3 server whose requests pass through intercept.
func serveThrough(t *testing.T, intercept func(w http.ResponseWriter, r *http.Request, s3 http.Handler)) {
	s3 := s3test.Handler(t)
	s3test.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { intercept(w, r, s3) }))
	t.Setenv("AWS_REGION", "eu-west-1")
}

// refuse sends an S3 error whose message quotes the request's credentials.
func refuse(w http.ResponseWriter, r *http.Request, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, r.Header.Get("Authorization"))
}

// expectFailure verifies that all operations fail with an error that contains want, has no secret, and cannot be
// mistaken for a statement about the object.
func expectFailure(t *testing.T, store objectstore.Store, want string) {
	t.Helper()
	_, getErr := store.Get(t.Context(), "a")
	_, listErr := store.List(t.Context(), "")
	for _, err := range []error{getErr, listErr, store.Create(t.Context(), "a", nil), store.Delete(t.Context(), "a")} {
		text := fmt.Sprint(err)
		if !strings.Contains(text, want) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) ||
			strings.Contains(text, s3test.AccessKey) || strings.Contains(text, s3test.SecretKey) {
			t.Errorf("got the error %q, want one with %q", text, want)
		}
	}
}

func TestS3(t *testing.T) {
	s3test.Serve(t, s3test.Handler(t))
	must(t, openS3(t, "/eu/shop2").Create(t.Context(), "neighbour", nil))
	objectstoretest.CheckContract(t, openS3(t, "/eu/shop"))
}

func TestS3ListsAllPages(t *testing.T) {
	serveThrough(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if r.URL.Query().Has("list-type") {
			r.URL.RawQuery += "&max-keys=2"
		}
		s3.ServeHTTP(w, r)
	})
	store, want := openS3(t, ""), []string{"a", "b", "c", "d", "e"}
	for _, name := range want {
		must(t, store.Create(t.Context(), name, nil))
	}
	if got, err := store.List(t.Context(), ""); err != nil || !slices.Equal(got, want) {
		t.Errorf("List = %q, %v", got, err)
	}
}

// TestS3RetriesCreate makes the first attempt of each Create fail. The result must still say whether that call has
// stored the object, even if an earlier call has stored the same bytes.
func TestS3RetriesCreate(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter, *http.Request, http.Handler){
		"lost response": func(_ http.ResponseWriter, r *http.Request, s3 http.Handler) {
			s3.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		},
		"conflict": func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			refuse(w, r, http.StatusConflict, "ConditionalRequestConflict")
		},
		"overload": func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			refuse(w, r, http.StatusServiceUnavailable, "SlowDown")
		},
	} {
		t.Run(name, func(t *testing.T) {
			var puts atomic.Int32
			serveThrough(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
				if r.Method == http.MethodPut && puts.Add(1)%2 == 1 {
					fail(w, r, s3)
					return
				}
				s3.ServeHTTP(w, r)
			})
			store := openS3(t, "")
			must(t, store.Create(t.Context(), "a", []byte("data")))
			if err := store.Create(t.Context(), "a", []byte("data")); !errors.Is(err, fs.ErrExist) {
				t.Errorf("the second Create: %v", err)
			}
		})
	}
}

func TestS3ReadsWholeObjectsOfLimitedSize(t *testing.T) {
	var gets atomic.Int32
	serveThrough(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		if strings.HasSuffix(r.URL.Path, "endless") {
			for chunk, err := make([]byte, 1<<16), error(nil); err == nil; {
				_, err = w.Write(chunk)
			}
			return
		}
		w.Header().Set("Content-Length", "4")
		fmt.Fprint(w, "data"[:2*gets.Add(1)])
	})
	store := openS3(t, "")
	if data, err := store.Get(t.Context(), "truncated-once"); string(data) != "data" || err != nil {
		t.Errorf("Get = %q, %v", data, err)
	}
	if _, err := store.Get(t.Context(), "endless"); !errors.Is(err, objectstore.ErrTooLarge) {
		t.Errorf("Get of an endless object: %v", err)
	}
}

func TestS3ReturnsWhenCancelled(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("the caller has given up")
	serveThrough(t, func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		cancel(cause)
		<-r.Context().Done()
	})
	store := openS3(t, "")
	for range 10 {
		if _, err := store.List(ctx, ""); err != cause {
			t.Fatalf("List: %v", err)
		}
	}
}

func TestS3ExplainsResponses(t *testing.T) {
	for _, c := range []struct {
		status     int
		code, want string
	}{
		{http.StatusNotFound, "NoSuchBucket", "bucket backups: it does not exist"},
		{http.StatusForbidden, "InvalidAccessKeyId", "the credentials are wrong"},
		{http.StatusForbidden, "SignatureDoesNotMatch", "the credentials are wrong"},
		{http.StatusForbidden, "AccessDenied", "s3:ListBucket"},
		{http.StatusMovedPermanently, "PermanentRedirect", "set AWS_REGION to eu-north-1"},
		{http.StatusBadRequest, "AuthorizationHeaderMalformed", "set AWS_REGION to eu-north-1"},
		{http.StatusBadRequest, "KMS.DisabledException", ""},
		{http.StatusNotFound, "", "does not come from an S3 server"},
	} {
		t.Run(c.code, func(t *testing.T) {
			serveThrough(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
				w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
				w.Header().Set("Location", "/")
				if c.code == "" {
					http.Error(w, r.Header.Get("Authorization"), c.status)
					return
				}
				refuse(w, r, c.status, c.code)
			})
			expectFailure(t, openS3(t, ""), c.want)
			expectFailure(t, openS3(t, ""), c.code)
		})
	}
}

func TestS3ExplainsConfiguration(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for _, c := range []struct{ variable, value, want string }{
		{"AWS_REGION", "", "there are no credentials"},
		{"AWS_ACCESS_KEY_ID", s3test.AccessKey, "only one of"},
		{"AWS_ENDPOINT_URL_S3", "http://key:" + s3test.SecretKey + "@127.0.0.1:1", "must have the form"},
		{"AWS_ENDPOINT_URL_S3", "127.0.0.1:1", "must have the form"},
		{"AWS_CA_BUNDLE", missing, "AWS_CA_BUNDLE: open " + missing},
		{"AWS_CA_BUNDLE", writeFile(t, "text"), "contains no certificate"},
		{"AWS_SHARED_CREDENTIALS_FILE", missing, missing},
		{"AWS_SHARED_CREDENTIALS_FILE", writeFile(t, "[default]\n"+s3test.SecretKey+"\n"), "is malformed"},
		{"AWS_WEB_IDENTITY_TOKEN_FILE", missing, "credentials of the role: open " + missing},
	} {
		t.Run(c.variable, func(t *testing.T) {
			s3test.Serve(t, s3test.Handler(t))
			t.Setenv("AWS_ENDPOINT_URL_STS", os.Getenv("AWS_ENDPOINT_URL"))
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "")
			t.Setenv(c.variable, c.value)
			expectFailure(t, openS3(t, ""), c.want)
		})
	}
}

// serveRoles starts a token service and an instance metadata service, and returns their URL.
func serveRoles(t *testing.T) string {
	expiry, mux := time.Now().Add(time.Hour).UTC().Format(time.RFC3339), http.NewServeMux()
	for pattern, response := range map[string]string{
		"POST /{$}": `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">` +
			`<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>WEB</AccessKeyId>` +
			`<SecretAccessKey>s</SecretAccessKey><Expiration>` + expiry + `</Expiration></Credentials>` +
			`</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
		"PUT /latest/api/token":                              "token",
		"GET /latest/meta-data/iam/security-credentials/{$}": "role",
		"GET /latest/meta-data/iam/security-credentials/role": `{"Code": "Success", "AccessKeyId": "INSTANCE", ` +
			`"SecretAccessKey": "s", "Expiration": "` + expiry + `"}`,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, response) })
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

// TestS3CredentialSources configures all sources, and then removes them in the order of their precedence.
func TestS3CredentialSources(t *testing.T) {
	var authorization atomic.Value
	serveThrough(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		authorization.Store(r.Header.Get("Authorization"))
		s3.ServeHTTP(w, r)
	})
	roles := serveRoles(t)
	t.Setenv("AWS_ENDPOINT_URL_STS", roles)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", roles)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", writeFile(t, "token"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", writeFile(t, "[default]\naws_access_key_id=FILE\naws_secret_access_key=s"))
	for _, source := range []struct{ key, variables string }{
		{s3test.AccessKey, "AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY"},
		{"FILE", "AWS_SHARED_CREDENTIALS_FILE"},
		{"WEB", "AWS_WEB_IDENTITY_TOKEN_FILE"},
		{"INSTANCE", ""},
	} {
		_, err := openS3(t, "").List(t.Context(), "")
		must(t, err)
		got := authorization.Load().(string)
		if !strings.Contains(got, "Credential="+source.key+"/") || !strings.Contains(got, "/eu-west-1/") {
			t.Errorf("the request is signed with %q, want the key %s", got, source.key)
		}
		for name := range strings.FieldsSeq(source.variables) {
			t.Setenv(name, "")
		}
	}
}

func TestS3WithPrivateAuthority(t *testing.T) {
	server := httptest.NewUnstartedServer(s3test.Handler(t))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	s3test.Configure(t, server.URL)
	expectFailure(t, openS3(t, ""), "set AWS_CA_BUNDLE")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	t.Setenv("AWS_CA_BUNDLE", writeFile(t, string(certificate)))
	must(t, openS3(t, "").Create(t.Context(), "a", []byte("data")))
}
