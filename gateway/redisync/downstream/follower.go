package downstream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/gateway/snapshot/dump"
)

const (
	// sendChunk is the number of bytes written to a connection at a time. A write first waits until at most sendChunk
	// bytes are unsent, so the output buffer holds at most twice this amount. That is below eventloop.SoftOutputLimit,
	// so the node keeps reading the follower's acknowledgements.
	sendChunk = 256 << 10
	// drainPollInterval is how often a connection with too much unsent output is checked.
	drainPollInterval = time.Millisecond
	// keepAliveInterval is how often a follower is sent a newline while its snapshot is being taken.
	keepAliveInterval = time.Second
)

// Follower states, as named in INFO.
const (
	stateWaiting = "wait_bgsave"
	stateSending = "send_bulk"
	stateOnline  = "online"
)

var errTimeout = errors.New("downstream server was unresponsive for longer than repl-timeout")

// follower is the connection of a downstream server that has sent SYNC or PSYNC.
type follower struct {
	x       *Exporter
	session *session.Session
	link    session.ReplicationLink
	stream  *stream // nil if it only wants the snapshot
	acks    bool    // it used PSYNC, so it acknowledges offsets and may resume
	ctx     context.Context
	cancel  context.CancelCauseFunc
	state   atomic.Value // holds a string
	lastAck atomic.Int64 // time of the last acknowledgement or state change, in Unix milliseconds
}

// register turns a session into a follower. If possible, it resumes the stream with the given ID at the given offset.
func (x *Exporter) register(s *session.Session, acks bool, id string, offset int64) (r *follower, resumes bool) {
	r = &follower{x: x, session: s, link: s.LinkCopy(), acks: acks}
	r.setState(stateWaiting)
	x.mu.Lock()
	defer x.mu.Unlock()
	if st := x.streams[id]; st != nil && !r.link.RDBOnly {
		_, _, resumes = st.readFrom(offset)
	}
	switch {
	case resumes:
		r.stream = x.streams[id]
	case !r.link.RDBOnly:
		r.stream = &stream{id: newID(), grown: make(chan struct{})}
		r.stream.ctx, r.stream.cancel = context.WithCancelCause(x.ctx)
	}
	x.counts.Add(resumes, id != noStream)
	if r.stream == nil {
		r.ctx, r.cancel = context.WithCancelCause(x.ctx)
	} else {
		r.ctx, r.cancel = context.WithCancelCause(r.stream.ctx)
		r.stream.attach(r)
	}
	x.followers[s.ID] = r
	r.link.Role, r.link.Closed = session.RoleDownstream, func() { r.cancel(errDisconnected) }
	s.Link = &r.link
	return r, resumes
}

func (r *follower) setState(state string) {
	r.state.Store(state)
	r.lastAck.Store(time.Now().UnixMilli())
}

// serve sends the follower a snapshot, unless it is resuming, and then its stream. It closes the connection before it
// returns.
func (r *follower) serve(resumes bool, offset int64) {
	var err error
	if !resumes {
		offset, err = 0, r.sendSnapshot()
	}
	if st := r.stream; st != nil {
		mayResume := err == nil && r.acks
		if err == nil {
			r.x.log.Info("downstream server online", "downstream", r.session.Conn.Remote, "resumed", resumes)
			err = r.follow(offset)
		}
		if st.detach(r); !mayResume {
			st.cancel(err)
		}
	}
	if err != nil && !errors.Is(err, errDisconnected) && r.x.ctx.Err() == nil {
		r.x.log.Warn("downstream link closed; the server will resync", "downstream", r.session.Conn.Remote, "error",
			err)
	}
	r.cancel(err)
	r.session.Kill()
	r.x.mu.Lock()
	defer r.x.mu.Unlock()
	delete(r.x.followers, r.session.ID)
}

// sendSnapshot sends an RDB file. The protocol sends the length first, so the file is written to disk beforehand.
func (r *follower) sendSnapshot() error {
	var file *os.File
	done := make(chan error)
	go func() {
		var err error
		if file, err = dump.TempFile(r.x.srv.Config.Value("dir")); err == nil {
			err = r.writeSnapshot(file)
		}
		done <- err
	}()
	err := r.waitWithKeepAlive(done)
	defer file.Close()
	if err != nil {
		_, _ = fmt.Fprintf(r, "-ERR cannot take a snapshot: %v\r\n", err) // the connection is about to be closed anyway
		return err
	}
	size, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	r.setState(stateSending)
	all := io.MultiReader(strings.NewReader(fmt.Sprintf("$%d\r\n", size)), io.NewSectionReader(file, 0, size))
	if _, err = io.Copy(r, all); err != nil {
		return err
	}
	return r.drain(0)
}

// waitWithKeepAlive waits for the result while keeping the connection alive.
func (r *follower) waitWithKeepAlive(result <-chan error) error {
	for {
		select {
		case err := <-result:
			return err
		case <-time.After(keepAliveInterval):
			if _, err := r.Write([]byte{'\n'}); err != nil {
				r.cancel(err)
			}
		}
	}
}

// writeSnapshot takes a snapshot and writes it to file. If the follower also wants the later changes, it starts the
// stream.
func (r *follower) writeSnapshot(file io.Writer) (err error) {
	var snap *snapshot.Snapshot
	var from *snapshot.Sources
	switch {
	case r.stream != nil:
		snap, from, err = r.x.snapshots.TakeAndFollow(r.ctx)
	case r.link.NoKeys:
		snap = r.x.snapshots.Sealed(nil)
	default:
		snap, err = r.x.snapshots.Take(r.ctx)
	}
	if err != nil {
		return err
	}
	defer snap.Close()
	if from != nil {
		r.x.spawn(func() { r.x.runStream(r.stream, from, snap.LibrariesVersion) })
	}
	_, err = snap.WriteRDB(r.ctx, file, snapshot.WriteOptions{NoKeys: r.link.NoKeys})
	return err
}

// runStream fills a stream until it ends, and makes it available to PSYNC during that time.
func (x *Exporter) runStream(s *stream, from *snapshot.Sources, functions uint64) {
	x.mu.Lock()
	x.streams[s.id] = s
	x.mu.Unlock()
	s.cancel(s.pump(x.srv, from, functions))
	from.Close()
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.streams, s.id)
}

// follow sends the stream, starting at offset.
func (r *follower) follow(offset int64) error {
	r.setState(stateOnline)
	for {
		b, grown, ok := r.stream.readFrom(offset)
		if !ok {
			return cmp.Or(context.Cause(r.ctx), errDisconnected)
		}
		if _, err := r.Write(b); err != nil {
			return err
		}
		if offset += int64(len(b)); !r.acks {
			r.stream.acknowledge(offset, false)
		} else if r.timedOut() {
			return errTimeout
		}
		select {
		case <-grown: // The next PING wakes this up at the latest.
		case <-r.ctx.Done():
			return context.Cause(r.ctx)
		}
	}
}

// timedOut reports whether nothing has been received from the follower for repl-timeout. A follower sends newlines
// while it loads its snapshot.
func (r *follower) timedOut() bool {
	last := max(r.session.Info().LastActive, r.lastAck.Load())
	return time.Since(time.UnixMilli(last)) > r.x.srv.Limits.Load().Timeout
}

// Write implements io.Writer. It blocks while the connection has more than sendChunk bytes unsent.
func (r *follower) Write(b []byte) (n int, err error) {
	c := r.session.Conn
	for chunk := range slices.Chunk(b, sendChunk) {
		if err := r.drain(sendChunk); err != nil {
			return n, err
		}
		own, taken := bytes.Clone(chunk), make(chan struct{})
		c.Post(func() {
			c.BorrowBuffer()
			c.W.Raw(own)
			r.session.Replies.ProtectOutput()
			c.Flush()
			close(taken)
		})
		select {
		case <-taken:
			n += len(chunk)
		case <-r.ctx.Done():
			return n, context.Cause(r.ctx)
		}
	}
	return n, nil
}

// drain waits until the connection has at most limit bytes unsent.
func (r *follower) drain(limit int64) error {
	for began := time.Now(); r.session.Conn.Unsent() > limit && r.ctx.Err() == nil; time.Sleep(drainPollInterval) {
		if time.Since(began) > r.x.srv.Limits.Load().Timeout && r.timedOut() {
			return errTimeout
		}
	}
	return context.Cause(r.ctx)
}

func (r *follower) status() session.DownstreamStatus {
	host, _, _ := net.SplitHostPort(r.session.Conn.Remote)
	s := r.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	return session.DownstreamStatus{
		Host: cmp.Or(r.link.Host, host), Port: r.link.Port, State: r.state.Load().(string), ID: s.id,
		Acked: s.acked, Offset: s.acked + int64(len(s.backlog)), Lag: time.Since(time.UnixMilli(r.lastAck.Load())),
	}
}
