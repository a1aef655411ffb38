// Package location parses the URL of an object store. It is separate from package objectstore so that settings can be
// validated without depending on an S3 client.
package location

import (
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
)

// Location says where the objects of a store are. Exactly one of Dir and Bucket is set.
type Location struct {
	Dir    string // an absolute path
	Bucket string
	Prefix string // precedes the name of every object in Bucket; it is empty or ends in a slash
}

var bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// Parse parses an absolute path, or a URL of the form s3://bucket or s3://bucket/prefix. Its errors complete a sentence
// whose subject is the URL. They never quote the URL, because a rejected one may contain credentials.
func Parse(url string) (Location, error) {
	if filepath.IsAbs(url) {
		return Location{Dir: url}, nil
	}
	rest, isS3 := strings.CutPrefix(url, "s3://")
	bucket, prefix, _ := strings.Cut(strings.TrimSuffix(rest, "/"), "/")
	switch {
	case !isS3:
		return Location{}, errors.New("must be the absolute path of a directory, or s3://bucket/prefix")
	case strings.ContainsAny(rest, "@?#"):
		return Location{}, errors.New("must not contain credentials or a query; set AWS_ACCESS_KEY_ID, " +
			"AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL in the environment instead")
	case !bucketName.MatchString(bucket):
		return Location{}, errors.New("must name a bucket of 3 to 63 lowercase letters, digits, dots and hyphens; " +
			"the address of the server belongs in AWS_ENDPOINT_URL")
	case prefix == "":
		return Location{Bucket: bucket}, nil
	case !fs.ValidPath(prefix) || prefix == "." || strings.ContainsFunc(prefix, unicode.IsControl):
		return Location{}, errors.New("must have a prefix of printable characters, in which no part is empty or dots")
	}
	return Location{Bucket: bucket, Prefix: prefix + "/"}, nil
}
