package vfs

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// memHandle implements Handle with a file in a Memory. It is open while it is in Memory.open.
type memHandle struct {
	process *process
	path    string
	flag    int
	file    *inode

	// These fields are guarded by the Memory's mutex.
	offset    int64 // of the next Read
	holdsLock bool
}

// use runs f under the Memory's mutex, if the handle is still open.
func (h *memHandle) use(op string, f func() error) error {
	return h.process.locked(op, h.path, func() error {
		if _, open := h.process.m.open[h]; !open {
			return fs.ErrClosed
		}
		return f()
	})
}

// modify is like use, but requires a writable handle and lets Memory.Fail prevent the operation.
func (h *memHandle) modify(op string, f func() error) error {
	injected := h.process.injectedError(op, h.path)
	return h.use(op, func() error {
		if err := cmp.Or(h.checkWritable(), injected); err != nil {
			return err
		}
		return f()
	})
}

func (h *memHandle) checkWritable() error {
	if h.flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return syscall.EBADF
	}
	return nil
}

// spaceLeft returns the number of bytes by which the file can grow.
func (h *memHandle) spaceLeft() int64 {
	reserved := h.file.allocated() - h.file.size()
	return reserved + min(h.process.m.free(), Unlimited-reserved)
}

func (h *memHandle) Name() string { return h.path }

func (h *memHandle) Write(b []byte) (n int, err error) {
	failure := h.process.injectedError("write", h.path)
	err = h.use("write", func() error {
		if err := h.checkWritable(); err != nil {
			return err
		}
		if n = len(b); failure != nil {
			n /= 2
		}
		if space := h.spaceLeft(); int64(n) > space {
			n, failure = int(space), syscall.ENOSPC
		}
		h.file.data, h.file.modified = append(h.file.data, b[:n]...), h.process.m.now()
		h.offset = h.file.size()
		return failure
	})
	return n, err
}

func (h *memHandle) WriteAt(b []byte, offset int64) (n int, err error) {
	err = h.modify("write", func() error {
		if h.flag&os.O_APPEND != 0 || offset < int64(h.file.synced) || offset+int64(len(b)) > h.file.size() {
			return syscall.EINVAL
		}
		n, h.file.modified = copy(h.file.data[offset:], b), h.process.m.now()
		return nil
	})
	return n, err
}

func (h *memHandle) Read(b []byte) (n int, err error) {
	if f := h.process.m.beforeRead.Load(); f != nil {
		(*f)(h.path, len(b))
	}
	err = h.use("read", func() (err error) {
		n, err = h.copyAt(b, h.offset)
		h.offset += int64(n)
		return err
	})
	if err == nil && n == 0 && len(b) > 0 {
		err = io.EOF
	}
	return n, err
}

func (h *memHandle) ReadAt(b []byte, offset int64) (n int, err error) {
	err = h.use("read", func() (err error) {
		n, err = h.copyAt(b, offset)
		return err
	})
	if err == nil && n < len(b) {
		err = io.EOF
	}
	return n, err
}

func (h *memHandle) copyAt(b []byte, offset int64) (int, error) {
	switch {
	case h.flag&os.O_WRONLY != 0:
		return 0, syscall.EBADF
	case offset < 0:
		return 0, syscall.EINVAL
	}
	return copy(b, h.file.data[min(offset, h.file.size()):]), nil
}

func (h *memHandle) Sync() error {
	failure := h.process.injectedError("sync", h.path)
	return h.use("sync", func() error {
		switch f := h.file; {
		case failure == nil:
			f.synced, f.beforeTruncation = len(f.data), nil
			h.process.m.syncs++
		case errors.Is(failure, syscall.EIO):
			f.markFailed()
		}
		return failure
	})
}

func (h *memHandle) Reserve(bytes int64) error {
	return h.modify("reserve", func() error {
		if bytes > h.spaceLeft() {
			return syscall.ENOSPC
		}
		h.file.reserved = max(h.file.reserved, h.file.size()+bytes)
		return nil
	})
}

func (h *memHandle) Truncate(size int64) error {
	return h.modify("truncate", func() error {
		if size < 0 {
			return syscall.EINVAL
		}
		h.file.truncate(int(size))
		h.file.modified = h.process.m.now()
		return nil
	})
}

func (h *memHandle) Chmod(mode fs.FileMode) error {
	return h.modify("chmod", func() error {
		h.file.mode = mode.Perm()
		return nil
	})
}

func (h *memHandle) Stat() (info fs.FileInfo, err error) {
	err = h.use("stat", func() error {
		info = h.file.info(filepath.Base(h.path))
		return nil
	})
	return info, err
}

func (h *memHandle) Lock() error {
	return h.use("lock", func() error {
		for other := range h.process.m.open { // iteration order does not matter
			if other != h && other.file == h.file && other.holdsLock {
				return ErrInUse
			}
		}
		h.holdsLock = true
		return nil
	})
}

func (h *memHandle) Close() error {
	return h.use("close", func() error {
		delete(h.process.m.open, h)
		return nil
	})
}
