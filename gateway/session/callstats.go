package session

import (
	"bytes"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/figures"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/words"
)

// Statistics by command. A loop counts in plain numbers and adds them to the node's totals once a
// turn. Of quick commands only the first call in a turn is timed, and taken for all of them: to read the
// clock twice for every command would cost a pipeline a tenth of its speed.

// CallStats is what INFO commandstats shows of a command.
type CallStats struct {
	Info                    *command.Info
	Calls, Rejected, Failed uint64
	Nanos                   uint64 // estimated, see above
	Took                    Histogram
}

type callCounter struct {
	calls, rejected, failed, nanos atomic.Uint64
	took                           atomic.Pointer[histogram] // nil: no call was timed
}

// note notes how long each of so many calls has taken. Without tracks the histogram does not have them.
func (c *callCounter) note(took time.Duration, calls uint64, tracks bool) {
	c.nanos.Add(uint64(took) * calls)
	if !tracks {
		return
	}
	h := c.took.Load()
	if h == nil {
		c.took.CompareAndSwap(nil, &histogram{})
		h = c.took.Load()
	}
	h[bucketOf(took)].Add(calls)
}

// Scripts can return any error, so both the number of counted error codes and their length in bytes are limited.
const (
	maxErrorCodes      = 128
	maxErrorCodeLength = 30
)

// Calls are the node's totals.
type Calls struct {
	byID    []callCounter
	quick   []bool // which commands are, by ID
	Slow    SlowLog
	Hot     HotKeys
	Latency Latency

	mu     sync.Mutex
	errors map[string]uint64 // by code
}

// prepare makes room for the commands of a table.
func (s *Calls) prepare(table *command.Table) {
	s.byID, s.quick, s.errors = make([]callCounter, table.Len()), make([]bool, table.Len()), map[string]uint64{}
	for _, info := range table.All() {
		s.quick[info.ID] = quick(info)
	}
}

// turnCalls are one loop's counters of this turn.
type turnCalls struct {
	byID []turnCounter
	met  []int // IDs of the counters that are not zero
	late []lateCall
	free spares[*timing]
}

// turnCounter is small, as with the portable driver each connection has one for every command.
type turnCounter struct {
	calls, rejected, failed uint32
	alone                   uint32 // of the calls, whose times were noted one by one
	nanos                   int64  // of the first of the others, 0: none of them was timed
}

// lateCall is that first call of a command, if it was not answered at once.
type lateCall struct {
	id int // the command's
	*timing
}

// takeLate returns the late call of a command, nil if there is none.
func (t *turnCalls) takeLate(id int) *timing {
	for i := range t.late {
		if t.late[i].id == id {
			return t.late[i].timing
		}
	}
	return nil
}

// average returns how long a call has taken on average.
func (c *callCounter) average() time.Duration {
	return time.Duration(c.nanos.Load() / max(c.calls.Load(), 1))
}

// of returns the counter of a command.
func (t *turnCalls) of(info *command.Info) *turnCounter {
	c := &t.byID[info.ID]
	if c.calls|c.rejected|c.failed == 0 {
		t.met = append(t.met, info.ID)
	}
	return c
}

// add adds a loop's counters, and clears them.
func (s *Calls) add(t *turnCalls, tracks bool) {
	for _, id := range t.met {
		from, to := &t.byID[id], &s.byID[id]
		took, alike := time.Duration(from.nanos), uint64(from.calls-from.alone)
		if took == 0 {
			took = to.average()
		}
		switch late := t.takeLate(id); {
		case late != nil && late.took == 0:
			late.calls = alike
		case late != nil:
			to.note(late.took, alike, tracks)
			t.free.give(late)
		case alike > 0:
			to.note(took, alike, tracks)
		}
		to.calls.Add(uint64(from.calls))
		if from.rejected|from.failed != 0 {
			to.rejected.Add(uint64(from.rejected))
			to.failed.Add(uint64(from.failed))
		}
		*from = turnCounter{}
	}
	clear(t.late)
	t.met, t.late = t.met[:0], t.late[:0]
}

// run queues the command, or dispatches and counts it.
func (s *Session) run(info *command.Info, args [][]byte) {
	s.last = info
	if s.tx.queue != nil && info.Flags&command.Immediate == 0 {
		s.tx.queue.add(info, args)
		s.Conn.W.Simple("QUEUED")
		return
	}
	c, slow := &s.w.calls.byID[info.ID], &s.input.settings.Slow
	all := slow.timesAll(s.w.srv.Calls.quick[info.ID], len(args))
	if !all {
		if s.w.hot.left--; s.w.hot.left < 0 {
			s.w.hot.pick(info, args)
		}
	}
	if c.nanos > 0 && !all {
		s.router.dispatch(info, args)
		s.w.count(info)
		return
	}
	var large words.Packed // a shard may take over large words, so that they are gone when the command has ended
	if all && len(s.input.extents) > 0 {
		large = logged(nil, info, args)
	}
	ticket, start := s.Replies.next(), time.Now()
	s.w.began = start
	s.router.dispatch(info, args)
	took := max(time.Since(start), 1)
	s.w.count(info)
	s.router.sample(info, ticket, took, all)
	if all {
		s.w.hot.note(info, args, took)
	}
	if all && info.Flags&command.SkipSlowlog == 0 {
		s.router.timed(ticket, start, took, func(to words.Packed) words.Packed {
			if large != nil {
				return append(to, large...)
			}
			return logged(to, info, args)
		})
	}
}

// sample notes how long a command has taken that was dispatched. If it is answered later, that is done then. alone: it
// stands for itself, else for all calls of its turn that do not.
func (r *router) sample(info *command.Info, ticket uint64, took time.Duration, alone bool) {
	w := r.s.w
	c, t := &w.calls.byID[info.ID], r.awaited(ticket, w.began)
	if t != nil {
		t.info = info
	}
	switch {
	case !alone:
		if c.nanos = int64(took); t != nil {
			w.calls.late = append(w.calls.late, lateCall{info.ID, t})
		}
		return
	case t != nil:
		t.calls = 1
	default:
		w.srv.Calls.byID[info.ID].note(took, 1, r.s.input.settings.Slow.Tracks)
	}
	c.alone++
}

// count counts a call after it was made, so that INFO does not count itself.
func (w *worker) count(info *command.Info) *turnCounter {
	w.commands++
	c := w.calls.of(info)
	c.calls++
	return c
}

// erred counts the n errors in replies. info is the command that was answered, nil if there is no such
// command.
func (w *worker) erred(info *command.Info, replies []byte, n uint64) {
	w.errors += n
	w.srv.Calls.countErrors(replies)
	if info != nil && len(replies) > 0 && replies[0] == '-' {
		w.calls.of(info).failed++
	}
}

// countErrors counts the errors in replies by their codes.
func (s *Calls) countErrors(replies []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(replies) > 0 {
		var v reply.Value
		if v, replies = reply.Parse(replies); !v.IsError() {
			continue
		}
		code := errorCode(v.Bulk)
		if _, known := s.errors[code]; known || len(s.errors) < maxErrorCodes {
			s.errors[code]++
		}
	}
}

// errorCode returns the first word of an error's text. As in Redis, the code is ERR if that word is too long or is the
// whole text.
func errorCode(text []byte) string {
	if i := bytes.IndexByte(text[:min(len(text), maxErrorCodeLength+1)], ' '); i >= 0 {
		return string(text[:i])
	}
	return "ERR"
}

// List returns the figures of the commands that were called or refused, in the order of their IDs.
func (s *Calls) List(table *command.Table) (list []CallStats) {
	for id := range s.byID {
		c := &s.byID[id]
		of := CallStats{
			Info: table.ByID(id), Calls: c.calls.Load(),
			Rejected: c.rejected.Load(), Failed: c.failed.Load(), Nanos: c.nanos.Load(),
		}
		if h := c.took.Load(); h != nil {
			of.Took = h.load()
		}
		if of.Calls|of.Rejected|of.Failed != 0 {
			list = append(list, of)
		}
	}
	return list
}

// Took returns how many commands there were in each class of figures.Took.
func (s *Calls) Took() (n [figures.Rows]uint64) {
	for id := range s.byID {
		if h := s.byID[id].took.Load(); h != nil {
			for bucket := range h {
				n[figures.RowOf(within(bucket))] += h[bucket].Load()
			}
		}
	}
	return n
}

// reads returns how many calls there were of commands that only read.
func (s *Calls) reads(table *command.Table) (n uint64) {
	for _, info := range table.All() {
		if info.Flags&command.ReadOnly != 0 {
			n += s.byID[info.ID].calls.Load()
		}
	}
	return n
}

// Errors returns how many errors of each code were sent.
func (s *Calls) Errors() map[string]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.errors)
}

// FlushStats adds the counters of this session's loop to the totals.
func (s *Session) FlushStats() { s.Server.flush(s.w) }

// ResetStats sets the counters of INFO to zero. Loops add the counters of their current turns later.
func (srv *Server) ResetStats() {
	srv.Calls.mu.Lock()
	clear(srv.Calls.errors)
	srv.Calls.mu.Unlock()
	st := &srv.Stats
	reset := []*atomic.Uint64{
		&st.Connections, &st.Rejected, &st.Commands, &st.Errors, &st.Inline, &st.Messages, &st.Posted,
		&st.NetIn, &st.NetOut, &st.OutputDisconnects, &st.QueryDisconnects, &st.EvictedClients,
	}
	for id := range srv.Calls.byID {
		c := &srv.Calls.byID[id]
		c.took.Store(nil)
		reset = append(reset, &c.calls, &c.rejected, &c.failed, &c.nanos)
	}
	for _, c := range reset {
		c.Store(0)
	}
}
