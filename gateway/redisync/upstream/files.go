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
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// uploadIdleTimeout is the longest allowed pause in an upload.
const uploadIdleTimeout = time.Minute

// loadPollInterval is how long receive waits for the job to finish before it returns a progress report.
const loadPollInterval = 250 * time.Millisecond

var (
	errUploadTimeout = errors.New("the client stopped sending files")
	errUploadLost    = errors.New("the node that was receiving the files has restarted")
	errNoUpload      = errors.New("no file import is in progress on this node")
)

// incompleteAdvice follows the error of an import from files that has left the data incomplete.
const incompleteAdvice = "the cluster has only a part of the keys and refuses clients; repeat the import, or the " +
	"restore with --replace, or accept the loss with `troupe import stop`"

// maxFileList is the maximum size in bytes of the file list at the start of an upload.
const maxFileList = 1 << 20

// File describes one file of an upload.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	// MayBeEmpty is set for a file of a multi-part AOF. Such a file is empty if no writes occurred before the next file
	// replaced it.
	MayBeEmpty bool `json:"may_be_empty,omitempty"`
	// Continues is set for a file of a multi-part AOF that comes from the same server as the file before it.
	Continues bool `json:"continues,omitempty"`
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
	j, err := im.uploadJob()
	if err != nil || len(chunk) > 0 && j.upload.endReceived.Load() {
		return Status{}, errNoUpload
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

// cancelUpload stops the import from files that this node runs, and returns its final status. Unlike a stop request, it
// does not make the cluster writable if the data is incomplete.
func (im *Importer) cancelUpload() (Status, error) {
	j, err := im.uploadJob()
	if err != nil {
		return Status{}, err
	}
	j.stop()
	return j.currentStatus(), nil
}

// uploadJob returns this node's most recent job, which may have ended, if that is an import from files.
func (im *Importer) uploadJob() (*job, error) {
	j, err := im.currentJob()
	if err != nil {
		j = im.job.Load()
	}
	if j == nil || j.upload == nil {
		return nil, errNoUpload
	}
	return j, nil
}

// readFiles replaces the cluster's keys with the uploaded data, and then makes the cluster writable again. If it fails
// and leaves the data incomplete, the import stays in the settings, so that clients are refused and no restore point is
// taken until an operator has decided what to do.
func (j *job) readFiles() error {
	err := errUploadLost
	if j.uploadID.Load() == j.master.ID {
		err = j.replaceFromUpload()
	}
	ctx := j.Importer.ctx // The job's own context is cancelled when the setting is cleared.
	for {
		// The settings are compared and swapped, because those of a node that has restarted may be out of date.
		source, state := j.Settings.Value(config.Upstream), j.Settings.Value(config.UpstreamState)
		if inactiveErr := j.awaitActive(ctx); inactiveErr != nil {
			return cmp.Or(err, inactiveErr)
		}
		id, loadState := config.ParseUpstreamState(state)
		if err != nil && id == j.master.ID && loadState == redisync.UpstreamLoading {
			return fmt.Errorf("%w; %s", err, incompleteAdvice)
		}
		swapped, swapErr := j.SwapSettings(ctx, []string{config.Upstream, source, config.UpstreamState, state},
			[]string{config.Upstream, "", config.UpstreamState, ""})
		if !swapped && swapErr == nil && sleep(ctx, maxRequestDelay) == nil {
			continue
		}
		if err != nil {
			err = fmt.Errorf("%w; the cluster's data is unchanged", err)
		}
		return errors.Join(err, swapErr)
	}
}

// IsRDB reports whether a file that starts with head is an RDB file, or an AOF with an RDB preamble.
func IsRDB(head []byte) bool {
	return bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY"))
}

// serverFiles is the part of an upload that comes from one server: an RDB file, an AOF, or the files of a multi-part
// AOF.
type serverFiles struct {
	files  []File
	offset int64 // of the first file in the upload

	// These fields are set when the files are verified.
	hasCommands bool
	libraries   []sourceLibraries // of each snapshot
	migrations  slotMigrations
}

// readFileList reads the list at the start of an upload, and groups the files by server.
func readFileList(in *bufio.Reader) (servers []*serverFiles, err error) {
	list, err := in.ReadSlice('\n')
	var files []File
	if err == nil {
		err = json.Unmarshal(list, &files)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the list of files: %w", err)
	}
	offset := int64(len(list))
	for _, f := range files {
		if !f.Continues || len(servers) == 0 {
			servers = append(servers, &serverFiles{offset: offset})
		}
		s := servers[len(servers)-1]
		s.files, offset = append(s.files, f), offset+f.Size
	}
	return servers, nil
}

// serverReader reads the files of one server. It reads each file separately, so that a truncated command in one file is
// never completed by bytes from the next.
type serverReader struct {
	applier *applier
	readRDB func(name string, in io.Reader) (*rdb.Summary, error)
	filter  func(args [][]byte) (bool, error) // see batchReader
	apply   func(*batch) error

	snapshots, writes int    // the number read so far
	empty             string // the first file that had neither, although it must
	truncated         bool   // the last file ends within a command or a transaction
}

// read calls readRDB for each snapshot in the files, and apply for each batch of commands.
func (r *serverReader) read(files []File, in io.Reader) error {
	for i, f := range files {
		content, before := &io.LimitedReader{R: in, N: f.Size}, r.snapshots+r.writes
		err := r.readFile(f, content, i == len(files)-1)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", f.Name, err)
		case content.N != 0:
			return fmt.Errorf("%s was truncated while it was being read", f.Name)
		case r.snapshots+r.writes == before && !f.MayBeEmpty:
			r.empty = cmp.Or(r.empty, f.Name)
		}
	}
	return nil
}

// readFile reads an RDB file or an AOF. As in Redis, only the last file may end within a command or a transaction.
func (r *serverReader) readFile(f File, file io.Reader, isLast bool) error {
	if err := r.applier.selectDB(0); err != nil {
		return err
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
	for commands := (&batchReader{in: in, filter: r.filter, missingDB: &r.applier.missingDB}); ; {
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
			r.truncated = true
			return nil
		}
	}
}
