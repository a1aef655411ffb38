package session

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// SLOWLOG. A command takes from when it begins until its reply is there: with the way to other nodes and the wait
// for locks. As in Redis, the wait that a client has asked for, by BLPOP or WAIT, does not count. To read the clock
// twice for every command would cost a pipeline a tenth of its speed, so commands that are quick by nature are timed
// only as INFO does it, once a turn.

// SlowLimits are the settings of SLOWLOG.
type SlowLimits struct {
	Micros      int64 // slowlog-log-slower-than, below 0: nothing is logged
	Entries     int64 // slowlog-max-len
	SpikeMillis int64 // latency-monitor-threshold, 0: latencies are not monitored
	Tracking    bool  // latency-tracking: calls are counted by how long they took
}

const (
	// fineMicros: who asks for less wants to see quick commands, too, and pays for it.
	fineGrainedMicros = 1000
	// quickWords is how many words a quick command has at most.
	maxFastArgs = 64
)

// quick tells whether a command's time does not depend on how large its value is.
func isFast(info *command.Info) bool {
	return info.Flags&command.Fast != 0 && info.Flags&command.Blocking == 0 || info.Spec.Complexity == "O(1)"
}

// timesAll tells whether each call of a command with so many words is timed.
func (l *SlowLimits) timesEveryCall(fast bool, args int) bool {
	return l.enabled() && (!fast || args > maxFastArgs || l.Micros >= 0 && l.Micros < fineGrainedMicros)
}

func (l *SlowLimits) enabled() bool { return l.Micros >= 0 || l.SpikeMillis > 0 }

// timing is a command that has begun and is not answered yet.
type timing struct {
	start   time.Time
	args    argbuf.Packed // as SLOWLOG shows them, empty: it does not want the command
	info    *command.Info // nil: its statistics do not want it
	calls   uint64        // of these, for how many it stands; 0: for those of its turn, which has not ended
	took    time.Duration // if it was answered before that
	blocked time.Duration // for how long it was blocked
}

// awaited returns the timing of a command that was dispatched, nil if it is answered. Else it goes on elsewhere,
// perhaps with a ticket.
func (r *router) pendingTiming(ticket uint64, start time.Time) *timing {
	t := &r.timing
	if a := r.s.Replies.find(ticket); a != nil {
		t = &a.timing
	} else if !r.s.Conn.Paused() {
		return nil
	}
	if *t == nil {
		if *t = r.s.w.metrics.free.get(); *t == nil {
			*t = &timing{}
		}
		**t = timing{start: start, args: (*t).args[:0]}
	}
	return *t
}

// timed gives SLOWLOG a command that was dispatched. shown appends its words as the log shows them.
func (r *router) submitSlowlog(ticket uint64, start time.Time, took time.Duration, appendArgs func(argbuf.Packed) argbuf.Packed) {
	if t := r.pendingTiming(ticket, start); t != nil {
		t.args = appendArgs(t.args[:0])
	} else if r.recordLatency(took) {
		r.logSlow(start, took, appendArgs(nil))
	}
}

// blockedSince takes a wait that ends now out of the time of the command that the client waits for.
func (r *router) excludeBlockedTime(began time.Time) {
	if r.timing != nil {
		r.timing.blocked += time.Since(began)
	}
}

// answered ends the timing of a command that went on elsewhere; t may be nil.
func (r *router) finishTiming(t *timing) {
	if t == nil {
		return
	}
	took := max(time.Since(t.start)-t.blocked, 1)
	if len(t.args) > 0 && r.recordLatency(took) {
		r.logSlow(t.start, took, t.args)
	}
	if t.info != nil && t.calls == 0 {
		t.took = took // Calls.add goes on
		return
	}
	if srv := r.s.Server; t.info != nil {
		srv.Metrics.byID[t.info.ID].recordLatency(took, t.calls, srv.Limits.Load().Slow.Tracking)
	}
	r.s.w.metrics.free.put(t)
}

// slow notes a latency, and tells whether SLOWLOG has the command.
func (r *router) recordLatency(took time.Duration) bool {
	l := &r.s.Server.Limits.Load().Slow
	r.s.Server.Metrics.Latency.Record(CommandEvent, took, l.SpikeMillis)
	return l.Micros >= 0 && took.Microseconds() >= l.Micros
}

func (r *router) logSlow(start time.Time, took time.Duration, args argbuf.Packed) {
	s := r.s
	s.Server.Metrics.SlowLog.add(SlowCommand{
		ID: s.Server.newClientID(), Began: start.UnixMicro(), Took: took.Microseconds(),
		Args: args, Client: s.Conn.Remote, Name: s.Name,
	}, s.Server.Limits.Load().Slow.Entries)
}

// SlowCommand is an entry of SLOWLOG.
type SlowCommand struct {
	ID           uint64 // no other entry of the cluster has it, and later ones of the node have larger ones
	Began        int64  // Unix microseconds
	Took         int64  // microseconds
	Args         argbuf.Packed
	Client, Name string // its address, and as CLIENT SETNAME has it
}

// SlowLog has the latest slow commands of this node's clients.
type SlowLog struct {
	mu   sync.Mutex
	list []SlowCommand // in the order in which they ended
}

// add adds an entry, with a copy of its words. Under overload every command is slow, so that takes the memory of the
// entry which it pushes out.
func (l *SlowLog) add(c SlowCommand, limit int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var memory argbuf.Packed
	if n := int64(len(l.list)); n > 0 && n >= limit {
		memory = l.list[0].Args[:0]
	}
	c.Args = append(memory, c.Args...)
	l.list = append(l.list, c)
	if excess := int64(len(l.list)) - limit; excess > 0 {
		clear(l.list[:excess])
		l.list = l.list[excess:]
	}
}

// Latest returns the last n entries, the latest first; all, if n is below 0.
func (l *SlowLog) Latest(n int64) []SlowCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n < 0 || n > int64(len(l.list)) {
		n = int64(len(l.list))
	}
	latest := make([]SlowCommand, 0, n)
	for i := range int(n) {
		c := l.list[len(l.list)-1-i]
		c.Args = slices.Clone(c.Args)
		latest = append(latest, c)
	}
	return latest
}

// Len returns how many entries there are.
func (l *SlowLog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.list)
}

// Reset removes all entries.
func (l *SlowLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = nil
}

// What an entry shows of a command, as in Redis.
const (
	maxLoggedArgs     = 32
	maxLoggedArgBytes = 128 // of each
)

// secrets are the words behind which passwords stand, and how many.
var secretArgs = map[string]map[string]int{
	"acl|setuser":   {"setuser": math.MaxInt},
	"auth":          {"auth": 2},
	"hello":         {"auth": 2},
	"migrate":       {"auth": 1, "auth2": 2},
	"config|set":    {"alert-webhook": 1, "masterauth": 1, "masteruser": 1, "requirepass": 1, "tls-key-file-pass": 1, "tls-client-key-file-pass": 1},
	"troupe|import": {"inspect": 1, "start": 1, "data": 1},
}

// logged appends a command's words as the log shows them: shortened, and without passwords.
func appendLoggedArgs(to argbuf.Packed, info *command.Info, args [][]byte) argbuf.Packed {
	for i, arg := range redacted(info, args[:min(len(args), maxLoggedArgs)]) {
		switch {
		case i == maxLoggedArgs-1 && len(args) > maxLoggedArgs:
			to = to.Add(fmt.Appendf(nil, "... (%d more arguments)", len(args)-i))
		case len(arg) > maxLoggedArgBytes:
			var more [32]byte
			to = to.Add(arg[:maxLoggedArgBytes], strconv.AppendInt(append(more[:0], "... ("...), int64(len(arg)-maxLoggedArgBytes), 10), []byte(" more bytes)"))
		default:
			to = to.Add(arg)
		}
	}
	return to
}

// redacted returns a command's words without passwords: args itself, if it has none.
func redacted(info *command.Info, args [][]byte) [][]byte {
	secretCounts := secretArgs[info.FullName]
	if secretCounts == nil {
		return args
	}
	shown := slices.Clone(args)
	for i, arg := range shown {
		for at := range min(secretCounts[strings.ToLower(string(arg))], len(shown)-i-1) {
			shown[i+1+at] = []byte("(redacted)")
		}
	}
	return shown
}

// logged appends the only command of a transaction, or EXEC and each command as one word.
func (q *multiQueue) appendSlowlogArgs(to argbuf.Packed) argbuf.Packed {
	if len(q.commands) == 1 {
		return appendLoggedArgs(to, q.commands[0].Cmd, q.commands[0].Args)
	}
	var few [8][]byte
	all := append(few[:0], []byte("EXEC"))
	for i := range q.commands[:min(len(q.commands), maxLoggedArgs)] {
		c := &q.commands[i]
		all = append(all, joinArgs(appendLoggedArgs(to[len(to):], c.Cmd, c.Args))) // in memory that is free until the end
	}
	for range len(q.commands) - maxLoggedArgs {
		all = append(all, nil) // only their number is shown
	}
	return appendLoggedArgs(to, &command.Info{}, all)
}

// spaced returns words with spaces between them.
func joinArgs(args argbuf.Packed) []byte {
	text := make([]byte, 0, len(args))
	for arg := []byte(nil); len(args) > 0; {
		arg, args = args.Next()
		text = append(append(text, arg...), ' ')
	}
	return text[:len(text)-1]
}

// LogLine returns a command as one line for a log: shortened, and without passwords.
func LogLine(info *command.Info, args [][]byte) string {
	return string(joinArgs(appendLoggedArgs(nil, info, args)))
}
