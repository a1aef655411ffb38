package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Reserve implements File.
func (f file) Reserve(bytes int64) error {
	at, err := f.Seek(0, 2)
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, at, bytes)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return err
}
