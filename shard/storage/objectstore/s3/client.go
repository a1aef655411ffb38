package s3

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// newClient returns an S3 client that is configured by the environment variables of the AWS SDKs. It does not use the
// network. If no region is set, the client asks the server for that of the bucket.
func newClient() (*minio.Core, error) {
	endpoint, err := url.Parse(
		cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "https" && endpoint.Scheme != "http" || endpoint.User != nil ||
		strings.Trim(endpoint.Path, "/") != "" || endpoint.RawQuery != "" {
		// The value is not quoted, because it may contain credentials.
		return nil, errors.New("AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL must have the form https://HOST[:PORT] or " +
			"http://HOST[:PORT]")
	}
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds:      credentials.New(&credentialChain{client: &http.Client{Transport: transport, Timeout: roleTimeout}}),
		Secure:     endpoint.Scheme == "https",
		Transport:  transport,
		Region:     cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		MaxRetries: 1, // The option counts attempts.
	})
	if err != nil {
		return nil, fmt.Errorf("the S3 endpoint is invalid: %w", err)
	}
	client.SetS3EnableDualstack(false) // Private endpoints in a VPC may have only the ordinary names.
	return client, nil
}

func newTransport() (*http.Transport, error) {
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = objectstore.MaxRunning
	transport.Proxy = func(r *http.Request) (*url.URL, error) {
		if ip, err := netip.ParseAddr(r.URL.Hostname()); err == nil && ip.IsLinkLocalUnicast() {
			return nil, nil // A proxy would reach the metadata service of its own machine.
		}
		return http.ProxyFromEnvironment(r)
	}
	if path := os.Getenv("AWS_CA_BUNDLE"); path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %v", err) // It must not match fs.ErrNotExist.
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s contains no certificate in PEM format", path)
		}
	}
	return transport, nil
}

const (
	// roleTimeout limits each request for the credentials of a role.
	roleTimeout = 5 * time.Second
	// rereadInterval is how long credentials without an expiry are used before their source is read again, so that a
	// file can be replaced while the node runs.
	rereadInterval = time.Minute
)

// credentialChain is a credentials.Provider that uses the first source that is configured: the environment, the shared
// files, or the role of the pod, container or instance. Unlike credentials.Chain, it reports why a source has failed,
// instead of going on to the next source and finally to anonymous requests. credentials.Credentials serializes calls.
type credentialChain struct {
	credentials.Expiry
	client *http.Client
}

// credentialsError means that there are no credentials. Its text contains no secret.
type credentialsError string

func (e credentialsError) Error() string { return string(e) }

// Retrieve implements credentials.Provider.
func (c *credentialChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	for _, source := range []func(*credentials.CredContext) (credentials.Value, error){
		fromEnvironment, fromSharedFiles, c.fromRole,
	} {
		switch value, err := source(cc); {
		case err != nil:
			return credentials.Value{}, err
		case value.AccessKeyID == "":
		case value.Expiration.IsZero():
			c.SetExpiration(time.Now().Add(rereadInterval), 0)
			return value, nil
		default:
			c.SetExpiration(value.Expiration, credentials.DefaultExpiryWindow)
			return value, nil
		}
	}
	return credentials.Value{}, credentialsError(noCredentials)
}

const noCredentials = "there are no credentials for S3; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, provide a " +
	"shared credentials file, or attach a role"

func fromEnvironment(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := new(credentials.EnvAWS).RetrieveWithCredContext(cc)
	if (value.AccessKeyID == "") != (value.SecretAccessKey == "") {
		return value, credentialsError("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set")
	}
	return value, err
}

// fromSharedFiles reads ~/.aws/credentials and ~/.aws/config, or the files that the environment names. A failure is an
// error only if the environment asks for a file or a profile, because a service often has no accessible home directory.
func fromSharedFiles(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := new(credentials.FileAWSCredentials).RetrieveWithCredContext(cc)
	if err == nil || os.Getenv("AWS_SHARED_CREDENTIALS_FILE") == "" && os.Getenv("AWS_PROFILE") == "" {
		return value, nil
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return value, credentialsError("cannot read the shared credentials file: " + pathErr.Error())
	}
	// The parser's error is left out, because it quotes the line that it does not understand.
	return value, credentialsError(fmt.Sprintf("the shared credentials file is malformed, or its profile %q is "+
		"missing, incomplete or logged out", cmp.Or(os.Getenv("AWS_PROFILE"), "default")))
}

// fromRole gets temporary credentials for a web identity, a container or an instance.
func (c *credentialChain) fromRole(cc *credentials.CredContext) (credentials.Value, error) {
	role, failure := credentials.IAM{Client: c.client}, "cannot get the credentials of the role"
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role.Endpoint = os.Getenv("AWS_ENDPOINT_URL_STS")
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "":
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return credentials.Value{}, nil
	default:
		role.Endpoint = strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		failure = noCredentials + "; the instance metadata service has none"
	}
	value, err := role.RetrieveWithCredContext(cc)
	if response, ok := errors.AsType[credentials.ErrorResponse](err); ok {
		return value, credentialsError(failure + ": " + response.STSError.Code) // The message may quote the token.
	}
	if err != nil {
		return value, credentialsError(failure + ": " + err.Error())
	}
	return value, nil
}
