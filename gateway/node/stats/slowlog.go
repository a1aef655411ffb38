package stats

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// This file implements SLOWLOG. A command's duration runs from its start until its reply is available, including round
// trips to other nodes and lock waits. As in Redis, it excludes time spent blocked at the client's request, as in BLPOP
// or WAIT.
//
// Reading the clock twice per command would reduce pipelined throughput by about 10%. Fast commands (see isFast) are
// therefore normally timed only once per event loop iteration, as a sample for INFO.

// SlowLimits holds the settings for SLOWLOG, COMMANDLOG and LATENCY.
type SlowLimits struct {
	Micros      int64 // slowlog-log-slower-than; a negative value disables the log
	Entries     int64 // slowlog-max-len
	SpikeMillis int64 // latency-monitor-threshold; 0 disables monitoring
	Tracking    bool  // latency-tracking, which enables per-command histograms
	ArgLimits
	LargeRequests, LargeReplies SizeLimits
}

const (
	// If slowlog-log-slower-than is below fineGrainedMicros, every call of a fast command is timed too, despite the
	// cost.
	fineGrainedMicros = 1000
	// maxFastArgs is the number of arguments above which a fast command is timed individually.
	maxFastArgs = 64
)

// isFast reports whether a command's running time is independent of the size of its value.
func isFast(info *command.Info) bool {
	return info.Flags&command.Fast != 0 && info.Flags&command.Blocking == 0 || info.Spec.Complexity == "O(1)"
}

// Enabled reports whether the slow log or the latency monitor is on.
func (l *SlowLimits) Enabled() bool { return l.Micros >= 0 || l.SpikeMillis > 0 }

// LoggedCommand is an entry of SLOWLOG or COMMANDLOG.
type LoggedCommand struct {
	ID           uint64 // unique in the cluster, and increasing on each node
	Began        int64  // Unix microseconds
	Took         int64  // microseconds; 0 in a log of large commands
	Bytes        int64  // the size of the request or reply; 0 in the slow log
	Args         argbuf.Packed
	Client, Name string // the client's address, and its name from CLIENT SETNAME
}

// CommandLog holds the most recent slow or large commands of this node's clients. It is safe for concurrent use.
type CommandLog struct {
	mu     sync.Mutex
	list   []LoggedCommand // a ring, in order of completion
	oldest int             // the index in list of the oldest entry
}

// add appends an entry with a copy of its arguments. Under overload every command is slow, so the copy reuses the
// memory of the evicted entry.
func (l *CommandLog) add(c LoggedCommand, limit int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.list)
	if n > 0 && int64(n) == limit {
		c.Args = append(l.list[l.oldest].Args[:0], c.Args...)
		l.list[l.oldest], l.oldest = c, (l.oldest+1)%n
		return
	}
	if l.oldest != 0 { // The limit has changed.
		l.list, l.oldest = slices.Concat(l.list[l.oldest:], l.list[:l.oldest]), 0
	}
	c.Args = slices.Clone(c.Args)
	l.list = append(l.list, c)
	if excess := int64(len(l.list)) - limit; excess > 0 {
		l.list = slices.Clone(l.list[excess:])
	}
}

// Latest returns the last n entries, newest first, or all entries if n is negative.
func (l *CommandLog) Latest(n int64) []LoggedCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n < 0 || n > int64(len(l.list)) {
		n = int64(len(l.list))
	}
	latest := make([]LoggedCommand, 0, n)
	for i := range int(n) {
		c := l.list[(l.oldest+len(l.list)-1-i)%len(l.list)]
		c.Args = slices.Clone(c.Args)
		latest = append(latest, c)
	}
	return latest
}

// Len returns the number of entries.
func (l *CommandLog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.list)
}

// Reset removes all entries.
func (l *CommandLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list, l.oldest = nil, 0
}

// SlowTotals sums up the calls that have entered the slow log.
type SlowTotals struct {
	Count    int64
	Sum, Max time.Duration
}

// slowCounter accumulates the SlowTotals of one command.
type slowCounter struct{ count, sum, longest atomic.Int64 }

func (c *slowCounter) add(took time.Duration) {
	c.count.Add(1)
	c.sum.Add(int64(took))
	storeMax(&c.longest, int64(took))
}

func (c *slowCounter) load() SlowTotals {
	return SlowTotals{c.count.Load(), time.Duration(c.sum.Load()), time.Duration(c.longest.Load())}
}

func (c *slowCounter) reset() {
	c.count.Store(0)
	c.sum.Store(0)
	c.longest.Store(0)
}

// SlowTotals returns the totals of all commands.
func (m *CommandMetrics) SlowTotals() SlowTotals { return m.slow.load() }

// ArgLimits limits how much of a command is logged.
type ArgLimits struct {
	Args  int // slowlog-entry-max-argc; at least 2
	Bytes int // slowlog-entry-max-string-len, which applies to each argument
}

// DefaultArgLimits holds the defaults of the settings. They also apply to the node's own log.
var DefaultArgLimits = ArgLimits{Args: 32, Bytes: 128}

// secretArgs maps a command name to the keywords that precede secrets, and each keyword to the number of secret
// arguments that follow it.
var secretArgs = map[string]map[string]int{
	"acl|deluser": {"deluser": math.MaxInt},
	"acl|getuser": {"getuser": 1},
	"acl|setuser": {"setuser": math.MaxInt},
	"auth":        {"auth": math.MaxInt},
	"hello":       {"auth": 2},
	"migrate":     {"auth": 1, "auth2": 2},
	"config|set": {"alert-webhook": 1, "masterauth": 1, "masteruser": 1, "requirepass": 1, "tls-key-file-pass": 1,
		"tls-client-key-file-pass": 1},
	"troupe|standby": {"start": 1},
	"troupe|import":  {"inspect": 1, "start": 1, "data": 1},
}

// AppendLoggedArgs appends a command's arguments in the form in which they are logged: truncated, and with secrets
// redacted.
func (l ArgLimits) AppendLoggedArgs(dst argbuf.Packed, info *command.Info, args [][]byte) argbuf.Packed {
	for i, arg := range Redacted(info, args[:min(len(args), l.Args)]) {
		switch {
		case i == l.Args-1 && len(args) > l.Args:
			dst = dst.Add(fmt.Appendf(nil, "... (%d more arguments)", len(args)-i))
		case len(arg) > l.Bytes:
			var buf [32]byte
			dst = dst.Add(arg[:l.Bytes], strconv.AppendInt(append(buf[:0], "... ("...),
				int64(len(arg)-l.Bytes), 10), []byte(" more bytes)"))
		default:
			dst = dst.AddOne(arg)
		}
	}
	return dst
}

// Redacted returns a command's arguments with secrets replaced. It returns args itself if the command takes no secrets.
func Redacted(info *command.Info, args [][]byte) [][]byte {
	secretCounts := secretArgs[info.FullName]
	if secretCounts == nil {
		return args
	}
	shown := slices.Clone(args)
	// Keywords are looked up in args, because a value that looks like a keyword may already have caused a real one to
	// be redacted in shown.
	for i, arg := range args {
		for j := range min(secretCounts[strings.ToLower(string(arg))], len(shown)-i-1) {
			shown[i+1+j] = []byte("(redacted)")
		}
		// Such a URL is refused, but is logged all the same.
		if i > 0 && bytes.EqualFold(args[i-1], []byte("backup-url")) && bytes.ContainsAny(arg, "@?#") {
			shown[i] = []byte("(redacted)")
		}
	}
	for i := firstUnknownOption(info, args); i < len(shown); i++ {
		shown[i] = []byte("(redacted)")
	}
	return shown
}

// firstUnknownOption returns the position of an option of HELLO or MIGRATE that may be a mistyped AUTH. The result is
// at least len(args) if there is none.
func firstUnknownOption(info *command.Info, args [][]byte) int {
	var i int
	var operands map[string]int
	switch info.FullName {
	case "hello":
		i, operands = 1, map[string]int{"2": 0, "3": 0, "auth": 2, "setname": 1}
	case "migrate":
		i, operands = 6, map[string]int{"copy": 0, "replace": 0, "auth": 1, "auth2": 2, "keys": len(args)}
	default:
		return len(args)
	}
	for i < len(args) {
		n, known := operands[strings.ToLower(string(args[i]))]
		if !known {
			break
		}
		i += 1 + n
	}
	return i
}

// AppendLoggedQueue appends the slow log arguments for a transaction's queued commands. A transaction with one command
// is logged as that command. Otherwise the entry is EXEC, followed by one argument per command.
func (l ArgLimits) AppendLoggedQueue(dst argbuf.Packed, queue []saga.Queued) argbuf.Packed {
	if len(queue) == 1 {
		return l.AppendLoggedArgs(dst, queue[0].Cmd, queue[0].Args)
	}
	var buf [8][]byte
	args := append(buf[:0], []byte("EXEC"))
	for i := range queue[:min(len(queue), l.Args)] {
		c := &queue[i]
		// This uses the spare capacity of dst as scratch space.
		args = append(args, joinArgs(l.AppendLoggedArgs(dst[len(dst):], c.Cmd, c.Args)))
	}
	for range len(queue) - l.Args {
		args = append(args, nil) // only the number of these commands is logged
	}
	return l.AppendLoggedArgs(dst, &command.Info{}, args)
}

// joinArgs joins arguments with spaces.
func joinArgs(args argbuf.Packed) []byte {
	text := make([]byte, 0, len(args))
	for arg := []byte(nil); len(args) > 0; {
		arg, args = args.Next()
		text = append(append(text, arg...), ' ')
	}
	return text[:len(text)-1]
}

// FormatCommand formats a command as a single line for logging, truncated and with secrets redacted.
func FormatCommand(info *command.Info, args [][]byte) string {
	return string(joinArgs(DefaultArgLimits.AppendLoggedArgs(nil, info, args)))
}
