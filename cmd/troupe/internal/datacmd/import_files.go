package datacmd

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// uploadChunk is the number of file bytes sent to the node per command.
const uploadChunk = 256 << 10

// fromFiles replaces the cluster's keys with the contents of the files. It calls confirm after opening the files and
// before uploading them.
func (r *importRun) fromFiles(paths []string, confirm func() error) error {
	st, err := r.loadFiles(paths, confirm, func() error { return nil })
	if err != nil {
		return err
	}
	r.printf("Imported %s in %.1f s.", cli.FormatKeys(st.Keys), time.Since(r.began).Seconds())
	return nil
}

// loadFiles is like fromFiles, but prints no summary. It calls check once clients can no longer write, and leaves the
// cluster unchanged if that fails.
func (r *importRun) loadFiles(paths []string, confirm, check func() error) (st upstream.Status, _ error) {
	var files []upstream.File
	var contents []io.Reader
	size := int64(0)
	for _, path := range paths {
		f, n, err := openRDBFile(path)
		if err != nil {
			return st, err
		}
		defer f.Close()
		files = append(files, upstream.File{Name: path, Size: n})
		contents, size = append(contents, io.LimitReader(f, n)), size+n
	}
	list, err := json.Marshal(files)
	if err != nil {
		return st, err
	}
	if err := confirm(); err != nil {
		return st, err
	}
	if _, err := r.call("FILES"); err != nil {
		return st, err
	}
	if err := check(); err != nil {
		_, cancelErr := r.call("CANCEL")
		return st, errors.Join(err, cancelErr)
	}
	st, err = r.upload(io.MultiReader(bytes.NewReader(append(list, '\n')), io.MultiReader(contents...)), size)
	if err == nil {
		r.printWarnings(&st)
	}
	return st, err
}

// upload streams the files to the node, and returns when the cluster has loaded them. size is their total size in
// bytes, which is used to report progress.
func (r *importRun) upload(in io.Reader, size int64) (st upstream.Status, err error) {
	defer r.clearProgress()
	r.began = time.Now()
	chunk := make([]byte, uploadChunk)
	for sent := int64(0); ; {
		n, err := in.Read(chunk)
		if err = cmp.Or(context.Cause(r.ctx), err); err != nil && err != io.EOF {
			return r.cancelUpload(err)
		}
		// At the end of the input, the chunk is empty. That marks the end of the upload, and repeating it polls the
		// node until the files are loaded.
		if st, err = r.call("DATA", string(chunk[:n])); err != nil || st.Phase == phases.Done {
			return st, err
		}
		if sent += int64(n); n == 0 {
			r.progress("Loaded " + cli.FormatKeys(st.Keys) + ".")
			continue
		}
		r.progress(fmt.Sprintf("Sent and verified %d%%.%s", 100*sent/max(size, sent), timeLeft(r.began, sent, size)))
	}
}

// cancelUpload stops an upload because of cause, and waits while the node brings the previous keys back. It succeeds if
// the import had already finished.
func (r *importRun) cancelUpload(cause error) (upstream.Status, error) {
	r.printf("Stopping. If keys have already been replaced, the previous ones are loaded again first.")
	st, err := r.call("CANCEL")
	switch {
	case err != nil:
		return st, errors.Join(cause, err)
	case st.Phase == phases.Failed:
		return st, fmt.Errorf("%w: %s", cause, st.Problem)
	}
	return st, nil
}

// openRDBFile opens an RDB file, and returns its size. It checks only the start of the file. For a file that is
// compressed with gzip, it returns a decompressed copy.
func openRDBFile(path string) (f *os.File, size int64, err error) {
	if err := refuseMultiPartAOF(path); err != nil {
		return nil, 0, err
	}
	if f, err = os.Open(path); err != nil {
		if at := strings.LastIndexByte(path, '@'); at >= 0 { // It may be a mistyped URL with a password.
			err = fmt.Errorf("open ***%s: %w", path[at:], errors.Unwrap(err))
		}
		return nil, 0, fmt.Errorf("%w; the source must be a file or redis://HOST:PORT", err)
	}
	if f, err = decompress(f); err != nil {
		return nil, 0, fmt.Errorf("cannot decompress %s into TMPDIR: %w", path, err)
	}
	head := make([]byte, len("VALKEY"))
	_, _ = f.ReadAt(head, 0) // A file that is too short or unreadable is refused below.
	info, err := f.Stat()
	switch {
	case err != nil:
	case info.IsDir():
		err = directoryError(path)
	case bytes.HasPrefix(head, []byte("REDIS")) || string(head) == "VALKEY":
		return f, info.Size(), nil
	case head[0] == '*' || bytes.HasPrefix(head, []byte("#TS:")) || filepath.Ext(path) == ".aof":
		err = fmt.Errorf("%s is an AOF. %s", path, snapshot.AOFAdvice)
	default:
		err = fmt.Errorf("%s is not an RDB file", path)
	}
	f.Close()
	return nil, 0, err
}

// decompress returns f itself unless it is compressed with gzip. Otherwise it closes f, and returns its contents in a
// temporary file without a name, because an import needs their size in advance and a merge reads them at random.
func decompress(f *os.File) (*os.File, error) {
	const gzipMagic = "\x1f\x8b"
	head := make([]byte, len(gzipMagic))
	_, _ = f.ReadAt(head, 0) // The caller refuses a file that is too short or unreadable.
	if string(head) != gzipMagic {
		return f, nil
	}
	defer f.Close()
	in, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	plain, err := os.CreateTemp("", "troupe-import-")
	if err != nil {
		return nil, err
	}
	if err = os.Remove(plain.Name()); err == nil {
		_, err = io.Copy(io.NewOffsetWriter(plain, 0), in) // This leaves the file's position at its start.
	}
	if err != nil {
		plain.Close()
		return nil, err
	}
	return plain, nil
}

// refuseMultiPartAOF returns an error if path is the directory, the manifest or the base of a multi-part AOF. The base
// is a valid RDB file, but it lacks the writes in the other parts.
func refuseMultiPartAOF(path string) error {
	dir := path
	if isManifest(path) || strings.HasSuffix(path, ".base.rdb") {
		dir = filepath.Dir(path)
	}
	entries, _ := os.ReadDir(dir) // Most paths are not directories.
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isManifest(e.Name()) }) {
		return fmt.Errorf("%s belongs to an AOF. %s", path, snapshot.AOFAdvice)
	}
	return nil
}

func isManifest(path string) bool { return filepath.Ext(path) == ".manifest" }

// directoryError explains what to pass instead of a directory.
func directoryError(dir string) error {
	if cli.PathExists(filepath.Join(dir, "troupe-archive")) {
		return fmt.Errorf("%s is the archive of a continuous backup; to load its newest point, run `troupe restore %s`",
			dir, suggest.Quote(dir))
	}
	return fmt.Errorf("%s is a directory; pass the RDB file to import", dir)
}
