package importer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/settings"
	"github.com/troupedb/troupe/shard/rdb"
)

// uploadIdle is how long a client that sends files may be silent.
const uploadIdle = time.Minute

// loadPoll is how long a client that has sent all of its files waits for the job, before it is told how far that is.
const loadPoll = 250 * time.Millisecond

var errSilentClient = errors.New("the client that was sending files has gone")

// upload is what a client sends: any number of RDB files, and then the commands of AOF files.
type upload struct {
	ctx     context.Context
	chunks  chan []byte // an empty one is the end
	rest    []byte
	ended   bool
	sentAll atomic.Bool // the client has sent the end
}

// Read implements io.Reader.
func (u *upload) Read(b []byte) (int, error) {
	if len(u.rest) == 0 && !u.ended {
		select {
		case u.rest = <-u.chunks:
			u.ended = len(u.rest) == 0
		case <-time.After(uploadIdle):
			return 0, errSilentClient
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

// receive gives the job the next bytes of its files. After the last, which are none, it waits for the job's end, but
// at most for loadPoll. The client repeats that until the job is done.
func (im *Importer) receive(chunk []byte) (Status, error) {
	j, err := im.present()
	if err != nil {
		j = im.job.Load() // it may have failed since the last bytes
	}
	if j == nil || j.upload == nil || len(chunk) > 0 && j.upload.sentAll.Load() {
		return Status{}, errors.New("this node expects no files")
	}
	if len(chunk) > 0 || !j.upload.sentAll.Swap(true) {
		select {
		case j.upload.chunks <- chunk:
		case <-j.ended:
		}
	}
	if len(chunk) == 0 {
		select {
		case <-j.ended:
		case <-time.After(loadPoll):
		}
	}
	st := j.report()
	if st.Phase == Failed {
		return st, errors.New(st.Problem)
	}
	return st, nil
}

// readFiles replaces the cluster's keys by those of the upload, and opens the cluster again.
func (j *job) readFiles() error {
	err := j.replaceByUpload()
	node := j.Importer.ctx // the job's own context ends with the setting
	if unwanted := j.wanted(node); unwanted != nil {
		return cmp.Or(err, unwanted)
	}
	switch m := j.Importer.master(); {
	case err == nil:
	case m != nil && m.State == session.MasterLoading: // a part of the data must not pass for all of it
		if failed := j.empty(nil); failed != nil {
			return errors.Join(err, failed)
		}
		err = fmt.Errorf("%w; the cluster is empty now", err)
	default:
		err = fmt.Errorf("%w; the cluster's data is unchanged", err)
	}
	return errors.Join(err, j.set(node, settings.Master, ""))
}

func (j *job) replaceByUpload() error {
	to, err := newApplier(j, "files:0")
	if err != nil {
		return err
	}
	defer to.close()
	files, err := newStaged(j)
	if err != nil {
		return err
	}
	defer files.close()
	if err := readUpload(to, files.record(j.upload), files.verify, func(*batch) error { return nil }); err != nil {
		return err
	}
	loadRDB := func(in io.Reader) (*rdb.Summary, error) { return load(j.ctx, to, in, true) }
	apply := func(b *batch) error {
		if err := j.wanted(j.ctx); err != nil {
			return err
		}
		return to.apply(b, boundary{}, b.ends[len(b.ends)-1])
	}
	return j.replaceData(j.ctx, []*staged{files}, func() error { return readUpload(to, files.replay(), loadRDB, apply) })
}

// IsRDB tells by its first bytes whether a file is an RDB file, or an AOF that begins with one.
func IsRDB(head []byte) bool {
	return bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY"))
}

// readUpload passes each RDB file of an upload to readRDB, and then each batch of commands to apply.
func readUpload(
	to *applier, upload io.Reader, readRDB func(io.Reader) (*rdb.Summary, error), apply func(*batch) error,
) error {
	in := bufio.NewReader(upload)
	for {
		head, err := in.Peek(len("VALKEY"))
		if err != nil && err != io.EOF {
			return err
		}
		if !IsRDB(head) {
			break
		}
		sum, err := readRDB(in)
		if err != nil {
			return err
		}
		in = bufio.NewReader(io.MultiReader(bytes.NewReader(sum.Rest), in))
	}
	for r := (&batches{in: in, wants: to.admits}); ; {
		b, err := r.next()
		if len(b.ends) > 0 {
			err = cmp.Or(apply(b), err)
		}
		switch {
		case err == io.ErrUnexpectedEOF && to.job.Server.Config.Value("aof-load-truncated") == "yes":
			to.job.note(func(s *Status) { s.Note = "The AOF ends within a command or a transaction, which was left out." })
			return nil
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
}
