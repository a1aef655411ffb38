package upstream

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// uploadIdleTimeout is the longest allowed pause in an upload.
const uploadIdleTimeout = time.Minute

// loadPollInterval is how long receive waits for the job to finish before it returns a progress report.
const loadPollInterval = 250 * time.Millisecond

var (
	errUploadTimeout = errors.New("the client stopped sending files")
	errUploaderLeft  = errors.New("the client that was sending the files has disconnected")
	errUploadLost    = errors.New("the node that was receiving the files has restarted")
	errNoUpload      = errors.New("no file import is in progress on this node")
)

// maxFileList is the maximum size in bytes of the file list at the start of an upload.
const maxFileList = 1 << 20

// File describes one RDB file of an upload.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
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

// uploader is the client that has started an import from files.
type uploader struct {
	importID  string
	connected context.Context
}

// beginUpload starts an import from the files that a client is going to send.
func (im *Importer) beginUpload(connected context.Context, requestedBy string) error {
	id := nonce()
	im.uploader.Store(&uploader{id, connected})
	return im.follow(id, nil, requestedBy, false)
}

// uploaderLeft stops the job, so that clients can write again. A job that has begun to delete keys continues instead,
// because it has all of the files, and clients must not see a part of them.
func (j *job) uploaderLeft(v phases.View) phases.Step {
	if j.machine.BeganDeleting() {
		return phases.NoStep
	}
	j.cancel(errUploaderLeft)
	return j.machine.Stop(v)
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
	if st.Phase == phases.Failed {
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
