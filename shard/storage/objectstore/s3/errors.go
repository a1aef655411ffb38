package s3

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"

	"github.com/minio/minio-go/v7"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// isTransient reports whether an attempt that has failed with err may succeed if it is repeated at once.
func isTransient(err error) bool {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		switch response.StatusCode {
		case http.StatusConflict: // Another conditional write of the name is in progress, and may yet fail.
			return true
		case http.StatusRequestTimeout, http.StatusTooManyRequests:
			return true
		case http.StatusNotImplemented:
			return false
		}
		return response.StatusCode >= http.StatusInternalServerError || response.Code == "RequestTimeout"
	}
	_, noCredentials := errors.AsType[credentialsError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !noCredentials && !untrusted && !isResult(err)
}

// isResult reports whether err is one of the errors that the methods of bucket return deliberately.
func isResult(err error) bool {
	return err == fs.ErrNotExist || err == objectstore.ErrTooLarge || err == errTooManyNames
}

// explain turns the error of an attempt into one that says what to do. It does not wrap err, because a missing file of
// the configuration must not look like a missing object.
func (b *bucket) explain(err error) error {
	if isResult(err) {
		return err
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return fmt.Errorf("%v; if the server has a private certificate authority, set AWS_CA_BUNDLE", err)
	}
	response, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return errors.New(err.Error())
	}
	// The server's message is left out, because it may quote the request and its credentials.
	status := fmt.Sprint("HTTP ", response.StatusCode)
	if errorCode.MatchString(response.Code) && response.XMLName.Local != "" {
		status += " " + response.Code
	}
	return fmt.Errorf("bucket %s: %s (%s)", b.name, adviceFor(&response), status)
}

var (
	errorCode  = regexp.MustCompile(`^[A-Za-z0-9.]{1,64}$`)
	regionName = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
)

// adviceFor describes an error response. The codes are those of the Amazon S3 API reference.
func adviceFor(response *minio.ErrorResponse) string {
	if response.StatusCode == http.StatusNotFound && response.XMLName.Local == "" {
		return "the response does not come from an S3 server; check AWS_ENDPOINT_URL"
	}
	switch response.Code {
	case "NoSuchBucket":
		return "it does not exist; create it, or check its name and AWS_ENDPOINT_URL"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		return "the credentials are wrong or have expired"
	case "AccessDenied":
		return "access is denied; the credentials need s3:ListBucket and s3:GetObject, and to write backups also " +
			"s3:PutObject and s3:DeleteObject"
	case "PermanentRedirect", "TemporaryRedirect", "AuthorizationHeaderMalformed", "InvalidRegion",
		"IllegalLocationConstraintException":
		if regionName.MatchString(response.Region) {
			return "the region is wrong; set AWS_REGION to " + response.Region
		}
		return "the region is wrong; check AWS_REGION and AWS_ENDPOINT_URL"
	case "RequestTimeTooSkewed":
		return "the clocks of this machine and of the server differ too much"
	case "NotImplemented":
		return "the server lacks a feature that backups need, such as conditional writes"
	}
	return "the request has failed"
}
