package downstream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// sendChunk is the number of bytes written to a connection at a time. Each write first waits until at most
	// sendChunk bytes are unsent, so the output buffer never exceeds 2*sendChunk. That is below
	// eventloop.SoftOutputLimit, above which the node would stop reading the follower's acknowledgements.
	sendChunk = 256 << 10
	// unsentPollInterval is how often a connection with too much unsent output is checked.
	unsentPollInterval = time.Millisecond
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
	exporter  *Exporter
	session   *session.Session
	link      session.Link
	stream    *stream // nil if the follower wants only the snapshot
	sendsAcks bool    // the follower sent PSYNC rather than SYNC, so it acknowledges offsets and may resume
	ctx       context.Context
	cancel    context.CancelCauseFunc
	state     atomic.Value // holds a string
	lastAck   atomic.Int64 // time of the last acknowledgement or state change, in Unix milliseconds
	hasAcked  atomic.Bool
	// snapshotVersion is the RDB version of the snapshot that was written for this connection, or 0.
	snapshotVersion int
	snapshotModules command.ModuleSet // the modules whose values are in that snapshot
}

// register turns a session into a follower. If possible, it resumes the stream with the given ID at the given offset.
func (x *Exporter) register(s *session.Session, sendsAcks bool, id string, offset int64) (f *follower, resumed bool) {
	f = &follower{exporter: x, session: s, link: s.LinkCopy(), sendsAcks: sendsAcks}
	f.setState(stateWaiting)
	x.mu.Lock()
	defer x.mu.Unlock()
	if st := x.streams[id]; st != nil && !f.link.RDBOnly {
		_, _, resumed = st.readFrom(offset)
	}
	switch {
	case resumed:
		f.stream = x.streams[id]
	case !f.link.RDBOnly:
		f.stream = &stream{id: newID(x.srv), grown: make(chan struct{}), guard: newVersionGuard(f)}
		f.stream.ctx, f.stream.cancel = context.WithCancelCause(x.ctx)
	}
	x.counts.Add(resumed, id != noReplicationID)
	if f.stream == nil {
		f.ctx, f.cancel = context.WithCancelCause(x.ctx)
	} else {
		f.ctx, f.cancel = context.WithCancelCause(f.stream.ctx)
		f.stream.attach(f)
	}
	x.followers[s.ID] = f
	f.link.Role, f.link.Closed = session.RoleDownstream, func() { f.cancel(errDisconnected) }
	s.Link = &f.link
	return f, resumed
}

func (f *follower) setState(state string) {
	f.state.Store(state)
	f.lastAck.Store(time.Now().UnixMilli())
}

// serve sends the snapshot and then the replication stream. A follower that is resuming skips the snapshot. serve
// closes the connection before it returns.
func (f *follower) serve(resumed bool, offset int64) {
	var err error
	if !resumed {
		offset, err = 0, f.sendSnapshot()
	}
	if st := f.stream; st != nil {
		mayResume := err == nil && f.sendsAcks
		if err == nil {
			f.exporter.log.Info("downstream server online", "downstream", f.session.Conn.Remote, "resumed", resumed)
			err = f.follow(offset)
		}
		// A server that refuses its snapshot retries every second, and its streams must not pile up.
		st.detach(f)
		if !mayResume || f.mayHaveRefusedSnapshot() {
			st.cancel(err)
		}
	}
	var tooOld versionError
	if errors.As(err, &tooOld) && tooOld.target == codec.Redis {
		f.exporter.versions.put(f.address(), tooOld.version)
	}
	if err != nil && f.exporter.ctx.Err() == nil {
		f.logFailure(err)
	}
	f.cancel(err)
	f.session.Kill()
	f.exporter.mu.Lock()
	defer f.exporter.mu.Unlock()
	delete(f.exporter.followers, f.session.ID)
}

// logFailure logs the error that ends the connection, unless that is an ordinary disconnect. A follower that wants only
// the snapshot is a tool such as `troupe backup` or redis-cli --rdb, so it does not resync.
func (f *follower) logFailure(err error) {
	log, disconnected := f.exporter.log, errors.Is(err, errDisconnected)
	switch {
	case disconnected && f.mayHaveRefusedSnapshot() && f.snapshotModules != 0:
		log.Warn("downstream server did not load its snapshot; it may lack a module or be too old for the data",
			"downstream", f.address(), "modules", f.snapshotModules.String(),
			"needs", rdb.FirstRelease(f.snapshotVersion))
	case disconnected && f.mayHaveRefusedSnapshot():
		log.Warn("downstream server did not load its snapshot; upgrade it if it is too old for the data",
			"downstream", f.address(), "needs", rdb.FirstRelease(f.snapshotVersion))
	case disconnected:
	case f.stream == nil:
		log.Warn("backup failed", "client", f.session.Conn.Remote, "error", err)
	case errors.Is(err, rdb.ErrIncompatible):
		log.Warn("downstream server cannot follow; remove the key or use a newer server",
			"downstream", f.address(), "error", err)
	default:
		log.Warn("downstream link closed; the server will resync", "downstream", f.address(), "error", err)
	}
}

// mayHaveRefusedSnapshot reports whether the follower has not acknowledged a snapshot for which it may be too old or
// lack a module.
func (f *follower) mayHaveRefusedSnapshot() bool {
	mayBeTooOld := f.link.Target == codec.Redis && f.snapshotVersion > rdb.Version
	return f.stream != nil && f.stream.guard != nil && (mayBeTooOld || f.snapshotModules != 0) && !f.hasAcked.Load()
}

// host returns the follower's host, as it has announced it or else as its connection shows it.
func (f *follower) host() string {
	host, _, _ := net.SplitHostPort(f.session.Conn.Remote)
	return cmp.Or(f.link.Host, host)
}

// address returns the address at which the follower listens, which stays the same when it reconnects.
func (f *follower) address() string { return net.JoinHostPort(f.host(), strconv.Itoa(f.link.Port)) }

// sendSnapshot sends an RDB file. The protocol requires the length up front, so the snapshot is first written to a
// temporary file.
func (f *follower) sendSnapshot() error {
	var file vfs.Handle
	done := make(chan error)
	go func() {
		var err error
		if file, err = f.exporter.snapshots.TempFile(); err == nil {
			err = f.writeSnapshot(file)
		}
		done <- err
	}()
	err := f.waitWithKeepAlive(done)
	if file != nil {
		defer file.Close()
	}
	if err != nil {
		_, _ = fmt.Fprintf(f, "-ERR cannot take a snapshot: %v\r\n", err) // the connection is about to be closed anyway
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	f.setState(stateSending)
	size := info.Size()
	if _, err = fmt.Fprintf(f, "$%d\r\n", size); err != nil {
		return err
	}
	// Each write waits for a turn of the event loop, which takes long on a busy node.
	if _, err = io.CopyBuffer(f, io.NewSectionReader(file, 0, size), make([]byte, sendChunk)); err != nil {
		return err
	}
	return f.waitUntilSent(0)
}

// waitWithKeepAlive waits for the result while keeping the connection alive.
func (f *follower) waitWithKeepAlive(result <-chan error) error {
	for {
		select {
		case err := <-result:
			return err
		case <-time.After(keepAliveInterval):
			if _, err := f.Write([]byte{'\n'}); err != nil {
				f.cancel(err)
			}
		}
	}
}

// writeSnapshot takes a snapshot and writes it to file. If the follower also wants subsequent changes, writeSnapshot
// starts its stream.
func (f *follower) writeSnapshot(file vfs.Handle) (err error) {
	var snap *snapshot.Snapshot
	var sources *snapshot.Sources
	switch {
	case f.stream != nil:
		snap, sources, err = f.exporter.snapshots.TakeAndFollow(f.ctx)
	case f.link.NoKeys:
		snap = f.exporter.snapshots.Sealed(nil, nil)
	default:
		snap, err = f.exporter.snapshots.Take(f.ctx)
	}
	if err != nil {
		return err
	}
	defer snap.Close()
	if sources != nil {
		f.exporter.spawn(func() { f.exporter.runStream(f.stream, sources, snap.LibrariesVersion) })
	}
	opts := snapshot.WriteOptions{NoKeys: f.link.NoKeys, Target: targetOf(&f.link)}
	if f.stream != nil && opts.Target == codec.Redis {
		opts.MinVersion = f.exporter.versions.take(f.address())
	}
	if _, err = snap.WriteRDB(f.ctx, file, opts); err != nil || f.stream == nil {
		return err
	}
	f.snapshotVersion, f.snapshotModules = snap.Version, snap.Modules
	if err := f.stream.prependIndexes(snap.Definitions); err != nil {
		return err
	}
	return f.stream.guard.prove(snap.Version, snap.Modules)
}

// runStream feeds a stream until the stream ends. Meanwhile the stream is registered under its replication ID, so that
// PSYNC can resume it.
func (x *Exporter) runStream(s *stream, sources *snapshot.Sources, functionsVersion uint64) {
	x.mu.Lock()
	x.streams[s.id] = s
	x.mu.Unlock()
	s.cancel(s.pump(x, sources, functionsVersion))
	sources.Close()
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.streams, s.id)
}

// follow sends the stream, starting at offset.
func (f *follower) follow(offset int64) error {
	f.stream.guard.assertProved()
	f.setState(stateOnline)
	for {
		b, grown, ok := f.stream.readFrom(offset)
		if !ok {
			return cmp.Or(context.Cause(f.ctx), errDisconnected)
		}
		if _, err := f.Write(b); err != nil {
			return err
		}
		if offset += int64(len(b)); !f.sendsAcks {
			f.stream.acknowledge(offset, false)
		} else if f.timedOut() {
			return errTimeout
		}
		select {
		case <-grown: // The stream's periodic PING bounds this wait.
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		}
	}
}

// timedOut reports whether the follower has sent nothing for repl-timeout. A follower that is still loading its
// snapshot avoids the timeout by sending newlines.
func (f *follower) timedOut() bool {
	last := max(f.session.Info().LastActive, f.lastAck.Load())
	return time.Since(time.UnixMilli(last)) > f.exporter.srv.Admission.Limits().Timeout
}

// Write implements io.Writer. It blocks while the connection has more than sendChunk bytes unsent.
func (f *follower) Write(b []byte) (n int, err error) {
	c := f.session.Conn
	for chunk := range slices.Chunk(b, sendChunk) {
		if err := f.waitUntilSent(sendChunk); err != nil {
			return n, err
		}
		buf, written := bytes.Clone(chunk), make(chan struct{})
		c.Post(func() {
			c.BorrowBuffer()
			c.W.Raw(buf)
			f.session.Replies.ProtectOutput()
			c.Flush()
			close(written)
		})
		select {
		case <-written:
			n += len(chunk)
		case <-f.ctx.Done():
			return n, context.Cause(f.ctx)
		}
	}
	return n, nil
}

// waitUntilSent waits until the connection has at most limit bytes unsent. It fails if the follower times out or is
// cancelled.
func (f *follower) waitUntilSent(limit int64) error {
	for began := time.Now(); f.session.Conn.Unsent() > limit && f.ctx.Err() == nil; time.Sleep(unsentPollInterval) {
		if time.Since(began) > f.exporter.srv.Admission.Limits().Timeout && f.timedOut() {
			return errTimeout
		}
	}
	return context.Cause(f.ctx)
}

func (f *follower) status() Status {
	s := f.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	return Status{
		Host: f.host(), Port: f.link.Port, State: f.state.Load().(string), ID: s.id,
		Acked: s.acked, Offset: s.acked + int64(len(s.backlog)), Lag: time.Since(time.UnixMilli(f.lastAck.Load())),
	}
}
