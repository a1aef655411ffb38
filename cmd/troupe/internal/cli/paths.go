package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// remoteLocation matches a URL such as s3://bucket/prefix and an scp target such as user@host:/backups.
var remoteLocation = regexp.MustCompile(`^[\w+.@-]+:/`)

// RequireLocalPath returns an error if path looks like a remote location or is "-" (standard input or output). Both are
// valid relative paths, so without this check the data would silently end up in a local directory with an odd name.
func RequireLocalPath(path string) error {
	switch {
	case remoteLocation.MatchString(path):
		return fmt.Errorf("%s is not a local path: URLs and object stores are not supported, "+
			"so use a directory on this machine or on a mounted file system", terminal.Quote(path))
	case path == "-":
		return fmt.Errorf("%s is not a local path: standard input and output are not supported here", path)
	}
	return nil
}

// ReplaceFile calls write with a temporary file, and then gives it the path durably. If anything fails, an existing
// file stays as it is.
func ReplaceFile(path string, write func(*os.File) error) error {
	if err := RequireLocalPath(path); err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", terminal.Quote(path))
	}
	temp, err := os.CreateTemp(filepath.Dir(path), "troupe-temp-*")
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("cannot create %s: %w", terminal.Quote(path), pathErr.Err)
	}
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name()) // does nothing after a successful rename
	defer temp.Close()           // Sync reports the errors that matter.
	_ = temp.Chmod(0o640)        // Some file systems have no modes. The file is private if this fails.
	if err := write(temp); err != nil {
		return err
	}
	if err := temp.Sync(); err != nil {
		return err
	}
	if err := os.Rename(temp.Name(), path); err != nil {
		return err
	}
	return vfs.OS{}.SyncDir(filepath.Dir(path))
}

// PathExists reports whether the joined path may exist. It is false only if the path is known to be missing.
func PathExists(elements ...string) bool {
	_, err := os.Stat(filepath.Join(elements...))
	return !errors.Is(err, fs.ErrNotExist)
}

// AbsPath returns the absolute form of path. It returns path itself if that is "" or cannot be resolved.
func AbsPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// ReadSecretFile returns the secret in a file. Trailing line breaks are not part of a secret.
func ReadSecretFile(path string) (string, error) {
	text, err := os.ReadFile(path)
	secret := strings.TrimRight(string(text), "\r\n")
	if err == nil && secret == "" {
		err = fmt.Errorf("%s is empty", path)
	}
	return secret, err
}
