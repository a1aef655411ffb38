package main

import (
	"fmt"
	"regexp"

	"github.com/troupedb/troupe/bench/terminal"
)

// remoteLocation matches a URL such as s3://bucket/prefix and an scp target such as user@host:/backups.
var remoteLocation = regexp.MustCompile(`^[\w+.@-]+:/`)

// requireLocalPath returns an error if path looks like a remote location or is "-" (standard input or output). Both are
// valid relative paths, so without this check the data would silently end up in a local directory with an odd name.
func requireLocalPath(path string) error {
	switch {
	case remoteLocation.MatchString(path):
		return fmt.Errorf("%s is not a local path: URLs and object stores are not supported, "+
			"so use a directory on this machine or on a mounted file system", terminal.Quote(path))
	case path == "-":
		return fmt.Errorf("%s is not a local path: standard input and output are not supported here", path)
	}
	return nil
}
