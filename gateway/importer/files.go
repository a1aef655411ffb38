package importer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/settings"
)

// uploadIdle is how long a client that sends files may be silent.
const uploadIdle = time.Minute

var errSilentClient = errors.New("the client that was sending files has gone")

// upload is what a client sends: any number of RDB files, and then the commands of AOF files.
type upload struct {
	ctx    context.Context
	chunks chan []byte // an empty one is the end
	rest   []byte
	ended  bool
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

// receive gives the job the next bytes of its files. After the last, which are none, it waits for the job's end.
func (im *Importer) receive(chunk []byte) (Status, error) {
	j, err := im.present()
	if err != nil {
		j = im.job.Load() // it may have failed since the last bytes
	}
	if j == nil || j.upload == nil {
		return Status{}, errors.New("this node expects no files")
	}
	select {
	case j.upload.chunks <- chunk:
	case <-j.ended:
	}
	if len(chunk) == 0 {
		<-j.ended
	}
	st := j.report()
	if st.Phase == Failed {
		return st, errors.New(st.Problem)
	}
	return st, nil
}

// readFiles replaces the cluster's keys by those of the upload, and opens the cluster again. If it fails half way it leaves
// the cluster empty.
func (j *job) readFiles() error {
	to, err := newApplier(j, "files:0")
	if err != nil {
		return err
	}
	defer to.close()
	in := bufio.NewReader(j.upload)
	if _, err = in.Peek(1); err == nil || err == io.EOF {
		if err = j.empty(j.ctx, to); err == nil {
			err = readUpload(j.ctx, to, in)
		}
	}
	node := j.Importer.ctx // the job's own context ends with the setting
	if unwanted := j.wanted(node); unwanted != nil {
		return cmp.Or(err, unwanted)
	}
	if m := j.Importer.master(); err != nil && m != nil && m.State == session.MasterLoading {
		if failed := j.empty(node, to); failed != nil {
			return errors.Join(err, failed)
		}
		err = fmt.Errorf("%w; the cluster is empty now", err)
	}
	return errors.Join(err, j.set(node, settings.Master, ""))
}

// IsRDB tells by its first bytes whether a file is an RDB file, or an AOF that begins with one.
func IsRDB(head []byte) bool {
	return bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY"))
}

func readUpload(ctx context.Context, to *applier, in *bufio.Reader) error {
	for {
		head, err := in.Peek(len("VALKEY"))
		if err != nil && err != io.EOF {
			return err
		}
		if !IsRDB(head) {
			break
		}
		sum, err := load(ctx, to, in, true)
		if err != nil {
			return err
		}
		in = bufio.NewReader(io.MultiReader(bytes.NewReader(sum.Rest), in))
	}
	for r := (&batches{in: in, wants: to.admits}); ; {
		b, err := r.next()
		if n := len(b.ends); n > 0 {
			if err := to.job.wanted(ctx); err != nil {
				return err
			}
			err = cmp.Or(to.apply(b, boundary{}, b.ends[n-1]), err)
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
