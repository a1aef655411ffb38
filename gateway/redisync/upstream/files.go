package upstream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/redisync"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// uploadIdleTimeout is the longest allowed pause in an upload.
const uploadIdleTimeout = time.Minute

// loadPollInterval is how long receive waits for the job to finish before it returns a progress report.
const loadPollInterval = 250 * time.Millisecond

var errUploadTimeout = errors.New("the client stopped sending files")

// maxFileList is the maximum size in bytes of the file list at the start of an upload.
const maxFileList = 1 << 20

// File describes one file of an upload.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	// MayBeEmpty is set for a file of a multi-part AOF. Such a file is empty if no writes occurred before the next file
	// replaced it.
	MayBeEmpty bool `json:"may_be_empty,omitempty"`
	// InManifest is set for the files of a multi-part AOF, which are known to come from one server.
	InManifest bool `json:"in_manifest,omitempty"`
}

// upload is the stream that a client sends: one line with a JSON array of File, followed by the contents of those
// files.
type upload struct {
	ctx         context.Context
	chunks      chan []byte // an empty chunk marks the end
	rest        []byte
	ended       bool
	endReceived atomic.Bool // the client has sent the end marker
}

// Read implements io.Reader.
func (u *upload) Read(b []byte) (int, error) {
	if len(u.rest) == 0 && !u.ended {
		select {
		case u.rest = <-u.chunks:
			u.ended = len(u.rest) == 0
		case <-time.After(uploadIdleTimeout):
			return 0, errUploadTimeout
		case <-u.ctx.Done():
			return 0, context.Cause(u.ctx)
		}
	}
	if u.ended {
		return 0, io.EOF
	}
	n := copy(b, u.rest)
	u.rest = u.rest[n:]
	return n, nil
}

// receive passes the next chunk of an upload to the job. An empty chunk marks the end, and makes receive wait up to
// loadPollInterval for the job to finish. The client repeats the empty chunk until the job is done.
func (im *Importer) receive(chunk []byte) (Status, error) {
	j, err := im.currentJob()
	if err != nil {
		j = im.job.Load() // the job may have failed since the last chunk
	}
	if j == nil || j.upload == nil || len(chunk) > 0 && j.upload.endReceived.Load() {
		return Status{}, errors.New("no file import is in progress on this node")
	}
	if len(chunk) > 0 || !j.upload.endReceived.Swap(true) {
		select {
		case j.upload.chunks <- chunk:
		case <-j.done:
		}
	}
	if len(chunk) == 0 {
		select {
		case <-j.done:
		case <-time.After(loadPollInterval):
		}
	}
	st := j.currentStatus()
	if st.Phase == Failed {
		return st, errors.New(st.Problem)
	}
	return st, nil
}

// readFiles replaces the cluster's keys with the uploaded data, and then makes the cluster writable again.
func (j *job) readFiles() error {
	err := j.replaceFromUpload()
	nodeCtx := j.Importer.ctx // the job's own context is cancelled when the setting is cleared
	if inactiveErr := j.awaitActive(nodeCtx); inactiveErr != nil {
		return cmp.Or(err, inactiveErr)
	}
	switch m := j.Importer.master(); {
	case err == nil:
	case m != nil && m.State == redisync.UpstreamLoading: // partial data must not be mistaken for a complete import
		if flushErr := j.flushAll(nil); flushErr != nil {
			return errors.Join(err, flushErr)
		}
		err = fmt.Errorf("%w; the cluster is now empty", err)
	default:
		err = fmt.Errorf("%w; the cluster's data is unchanged", err)
	}
	return errors.Join(err, j.setClusterSetting(nodeCtx, config.Upstream, ""))
}

// replaceFromUpload parses the upload twice: first to verify it while it is copied to a temporary file, and then to
// load it from that file.
func (j *job) replaceFromUpload() error {
	a, err := newApplier(j, "files:0")
	if err != nil {
		return err
	}
	defer a.close()
	files, err := newStagedData(j)
	if err != nil {
		return err
	}
	defer files.close()
	var overlap slotOverlap
	verify := func(name string, in io.Reader) (*rdb.Summary, error) {
		overlap.snapshot++
		return files.verify(name, in, func(key []byte) bool {
			overlap.add(key)
			return false
		})
	}
	if err := readUpload(a, files.record(j.upload), verify, func(*batch) error { return nil }); err != nil {
		return err
	}
	if _, conflict := mergeLibraries(files.libraries); conflict != "" {
		return fmt.Errorf("the files conflict, because %s; make the servers agree and save them again", conflict)
	}
	loadRDB := func(_ string, in io.Reader) (*rdb.Summary, error) { return load(j.ctx, a, in, nil) }
	apply := func(b *batch) error {
		if err := j.awaitActive(j.ctx); err != nil {
			return err
		}
		if err := j.confirmKeyCount(); err != nil { // It can tell only until the first command is applied.
			return err
		}
		return a.apply(b, boundary{}, b.ends[len(b.ends)-1])
	}
	return j.replaceData(j.ctx, []*stagedData{files}, func() error {
		if err := a.installLibraries(files.libraries); err != nil {
			return err
		}
		j.updateStatus(func(s *Status) { s.Warning = overlap.warning })
		return readUpload(a, files.replay(), loadRDB, apply)
	})
}

// slotOverlap detects snapshots that have keys in the same slot. A file does not record which slots its master owned,
// so an overlap is the only sign of keys that the clients of a Redis Cluster could not read.
type slotOverlap struct {
	snapshot int             // the number of the current snapshot, starting at 1
	first    [slot.Count]int // for each slot, the first snapshot with a key in it
	warning  string
}

func (o *slotOverlap) add(key []byte) {
	n := slot.Of(key)
	if o.first[n] = cmp.Or(o.first[n], o.snapshot); o.first[n] != o.snapshot && o.warning == "" {
		o.warning = fmt.Sprintf("Several files have keys in the same slot, such as slot %d. If they come from a Redis "+
			"Cluster, its clients may have been unable to read some of those keys; a live import leaves them out.", n)
	}
}

// IsRDB reports whether a file that starts with head is an RDB file, or an AOF with an RDB preamble.
func IsRDB(head []byte) bool {
	return bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY"))
}

// readUpload parses an upload. It calls readRDB with the name and contents of each RDB file, and the apply function for
// each batch of AOF commands.
func readUpload(
	a *applier, upload io.Reader, readRDB func(string, io.Reader) (*rdb.Summary, error), apply func(*batch) error,
) error {
	in := bufio.NewReaderSize(upload, maxFileList)
	list, err := in.ReadSlice('\n')
	var files []File
	if err == nil {
		err = json.Unmarshal(list, &files)
	}
	if err != nil {
		return fmt.Errorf("cannot read the list of files: %w", err)
	}
	r := uploadReader{applier: a, readRDB: readRDB, apply: apply}
	for i, f := range files {
		content, before := &io.LimitedReader{R: in, N: f.Size}, r.snapshots+r.writes
		err := r.readFile(f, content, i == len(files)-1)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", f.Name, err)
		case content.N != 0:
			return fmt.Errorf("%s was truncated while it was being read", f.Name)
		case r.snapshots+r.writes == before && !f.MayBeEmpty:
			return fmt.Errorf("%s is neither an RDB file nor an AOF with a complete write", f.Name)
		}
	}
	if r.snapshots+r.writes == 0 {
		return errors.New("the files contain neither a snapshot nor a complete write")
	}
	if _, err := in.ReadByte(); err != io.EOF {
		return cmp.Or(err, errors.New("the upload is longer than its files"))
	}
	return nil
}

// uploadReader reads each file of an upload separately, so that a truncated command in one file is never completed by
// bytes from the next.
type uploadReader struct {
	applier *applier
	readRDB func(string, io.Reader) (*rdb.Summary, error)
	apply   func(*batch) error

	snapshots, writes int // the number read so far
}

// checkLaterFile is the batchReader filter for a file that may come from another server than the files before it. It
// rejects the commands whose correct effect depends on that.
func (r *uploadReader) checkLaterFile(args [][]byte) (bool, error) {
	is := func(i int, word string) bool { return i < len(args) && engine.IsKeyword(args[i], word) }
	if is(0, "FLUSHALL") || is(0, "FLUSHDB") || is(0, "SWAPDB") || is(0, "FUNCTION") &&
		(is(1, "FLUSH") || is(1, "DELETE") || is(2, "REPLACE") || is(3, "REPLACE") || is(3, "FLUSH")) {
		return false, fmt.Errorf("its %s command could change data from the preceding files; pass one RDB file for "+
			"each server or, if all files come from one server, its appendonlydir", bytes.ToUpper(args[0]))
	}
	return r.applier.checkAllowed(args)
}

// readFile reads an RDB file or an AOF. As in Redis, only the last file may end within a command or a transaction.
func (r *uploadReader) readFile(f File, file io.Reader, isLast bool) error {
	if err := r.applier.selectDB(0); err != nil {
		return err
	}
	filter := r.applier.checkAllowed
	if r.snapshots+r.writes > 0 && !f.InManifest {
		filter = r.checkLaterFile
	}
	in := bufio.NewReader(file)
	for {
		head, err := in.Peek(len("VALKEY"))
		if err != nil && err != io.EOF {
			return err
		}
		if !IsRDB(head) {
			break
		}
		if r.writes > 0 {
			return errors.New("a snapshot cannot follow the commands of an AOF")
		}
		sum, err := r.readRDB(f.Name, in)
		if err != nil {
			return err
		}
		r.snapshots++
		in = bufio.NewReader(io.MultiReader(bytes.NewReader(sum.Rest), in))
	}
	for commands := (&batchReader{in: in, filter: filter, missingDB: &r.applier.missingDB}); ; {
		b, err := commands.next()
		if len(b.ends) > 0 {
			r.writes += b.ends[len(b.ends)-1].writes
			err = cmp.Or(r.apply(b), err)
		}
		switch {
		case err == nil:
		case err == io.EOF:
			return nil
		case err != io.ErrUnexpectedEOF:
			return err
		case !isLast:
			return errors.New("the file ends within a command or a transaction, and it is not the last file")
		case r.applier.job.Settings.Value("aof-load-truncated") != "yes":
			return errors.New("the file ends within a command or a transaction, and aof-load-truncated is no")
		default:
			r.applier.job.updateStatus(func(s *Status) {
				s.Note = "The AOF ends with an incomplete command or transaction, which was skipped."
			})
			return nil
		}
	}
}
