package stats

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

const (
	// maxLiveViews limits the number of live views that a node serves at a time.
	maxLiveViews = 8
	// maxLiveRate is the number of commands or messages per second that the views of a node examine together. Above it,
	// they examine a random sample.
	maxLiveRate = 40_000
	// MaxLiveLines limits the number of lines that a view buffers on one node.
	MaxLiveLines = 200
	// cacheLineBytes is an upper bound on the size of a CPU cache line.
	cacheLineBytes = 128
)

// liveMessageLimits limits how much of a channel name and a message a view shows.
var liveMessageLimits = ArgLimits{Args: 2, Bytes: 1024}

// ErrTooManyLiveViews is the error of LiveTap.Open.
var ErrTooManyLiveViews = errors.New("too many live views are open in this cluster; stop one of them")

// LiveTap passes the commands and the published messages of a node's clients to the console's live views. Unlike
// MONITOR, it filters and samples before it copies anything, and does not change how commands run. The zero value is
// ready to use, and it is safe for concurrent use.
type LiveTap struct {
	// Every command reads views, so the padding keeps it apart from counters that other threads write.
	_     [cacheLineBytes]byte
	views atomic.Pointer[[]*LiveView] // copy-on-write; nil if there are none
	mu    sync.Mutex                  // serializes changes to views
	_     [cacheLineBytes]byte
}

// LiveOptions selects the lines of a live view.
type LiveOptions struct {
	Messages bool     // show published messages instead of commands
	Words    [][]byte // each must occur in a line's client address or in one of its arguments, in any ASCII case
	MaxLines int      // the size of the buffer, at most MaxLiveLines
}

// Viewer holds the permissions of the user of a live view.
type Viewer struct {
	User *acl.User
	// Keys and Channels say whose commands the user may see, including the values and messages in their arguments.
	Keys, Channels acl.Scope
}

// NewViewer returns the permissions of a user.
func NewViewer(table *command.Table, u *acl.User) Viewer {
	monitor, subscribe := table.ByFullName([]byte("monitor")), table.ByFullName([]byte("subscribe"))
	return Viewer{User: u, Keys: u.ValueScope(table, monitor), Channels: u.ScopeOf(monitor, subscribe)}
}

// LiveView buffers the lines of one live view on one node.
type LiveView struct {
	tap     *LiveTap
	options LiveOptions
	viewer  Viewer

	ratio    atomic.Int64 // the view examines one in this many commands or messages
	examined atomic.Int64 // since the last Take
	matched  atomic.Int64 // since the last Take, including dropped lines

	mu    sync.Mutex
	lines []LiveLine
	taken time.Time
}

// LiveLine is a command, or a channel and a message. Its arguments are truncated, and contain no passwords.
type LiveLine struct {
	At     time.Time // by the system clock
	Client string    // the client's address
	DB     int
	Args   argbuf.Packed
}

// Active reports whether any view is open. Callers check it before they call Command or Message.
func (t *LiveTap) Active() bool { return t.views.Load() != nil }

func (t *LiveTap) list() []*LiveView {
	if views := t.views.Load(); views != nil {
		return *views
	}
	return nil
}

// Open starts a view that shows only what viewer may read. The caller must call Take regularly, and Close at the end.
func (t *LiveTap) Open(viewer Viewer, o LiveOptions) (*LiveView, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.list()) >= maxLiveViews {
		return nil, ErrTooManyLiveViews
	}
	v := &LiveView{tap: t, viewer: viewer, taken: time.Now()}
	v.options = LiveOptions{Messages: o.Messages, MaxLines: min(o.MaxLines, MaxLiveLines)}
	for _, word := range o.Words {
		v.options.Words = append(v.options.Words, appendLower(nil, word))
	}
	v.ratio.Store(1)
	views := append(slices.Clone(t.list()), v)
	t.views.Store(&views)
	return v, nil
}

// Close ends the view. It may be called more than once.
func (v *LiveView) Close() {
	t := v.tap
	t.mu.Lock()
	defer t.mu.Unlock()
	views := slices.DeleteFunc(slices.Clone(t.list()), func(other *LiveView) bool { return other == v })
	if len(views) == 0 {
		t.views.Store(nil)
	} else {
		t.views.Store(&views)
	}
}

// Command offers a client's command to the views. Like MONITOR, they omit administrative commands. args must satisfy
// the command's arity, and is not retained.
func (t *LiveTap) Command(client string, db int, info *command.Info, args [][]byte) {
	if info.Flags&command.Admin != 0 {
		return
	}
	for _, v := range t.list() {
		if !v.options.Messages && v.sample() && v.viewer.mayReadCommand(info, args) {
			var buf [512]byte
			v.add(client, db, DefaultArgLimits.AppendLoggedArgs(buf[:0], info, args))
		}
	}
}

// Message offers a published message to the views. subscribe is the command that a user must be allowed to run on the
// channel in order to see it. The arguments are not retained.
func (t *LiveTap) Message(client string, subscribe *command.Info, channel, payload []byte) {
	for _, v := range t.list() {
		if v.options.Messages && v.sample() && v.viewer.User.MayUseChannelWith(subscribe, channel) {
			var buf [512]byte
			v.add(client, 0, liveMessageLimits.AppendLoggedArgs(buf[:0], subscribe, [][]byte{channel, payload}))
		}
	}
}

// mayReadCommand reports whether a command names only keys that the user may read. The arguments of a script, of SORT
// and of a command without keys, such as SCAN, can name any key. The channels of a command must be the user's too.
func (v *Viewer) mayReadCommand(info *command.Info, args [][]byte) bool {
	if v.Keys.MayReadAll() {
		return info.Flags&command.PubSub == 0 || v.mayUseChannels(info, args)
	}
	if info.Group == command.GroupScripting || info.Name == "sort" || info.Name == "sort_ro" {
		return false
	}
	keys, err := command.Keys(info, args, nil)
	return err == nil && len(keys) > 0 &&
		!slices.ContainsFunc(keys, func(k command.KeyPos) bool { return !v.Keys.MayRead(args[k.Pos]) })
}

func (v *Viewer) mayUseChannels(info *command.Info, args [][]byte) bool {
	channels := args[1:]
	if strings.HasSuffix(info.Name, "publish") {
		channels = args[1:2]
	}
	isPattern := info.Name == "psubscribe" || info.Name == "punsubscribe"
	return !slices.ContainsFunc(channels, func(name []byte) bool { return !v.Channels.MayUseChannel(name, isPattern) })
}

// sample reports whether the view examines the next command or message.
func (v *LiveView) sample() bool {
	if ratio := v.ratio.Load(); ratio > 1 && rand.Int64N(ratio) != 0 {
		return false
	}
	v.examined.Add(1)
	return true
}

// add buffers a copy of a line if it matches the filter. The filter and the count of dropped lines see only what the
// user is shown, because they would otherwise let the user guess passwords and keys.
func (v *LiveView) add(client string, db int, args argbuf.Packed) {
	if !v.matches(client, args) || v.matched.Add(1) > int64(v.options.MaxLines) {
		return
	}
	line := LiveLine{At: time.Now(), Client: client, DB: db, Args: append(argbuf.Packed(nil), args...)}
	v.mu.Lock()
	v.lines = append(v.lines, line)
	v.mu.Unlock()
}

func (v *LiveView) matches(client string, args argbuf.Packed) bool {
	if len(v.options.Words) == 0 {
		return true
	}
	var buf [512]byte
	text := append(buf[:0], client...)
	for arg := []byte(nil); len(args) > 0; {
		arg, args = args.Next()
		text = appendLower(append(text, ' '), arg)
	}
	for _, word := range v.options.Words {
		if !bytes.Contains(text, word) {
			return false
		}
	}
	return true
}

// appendLower appends text with its ASCII letters in lower case. Unlike bytes.ToLower, it preserves binary data.
func appendLower(dst, text []byte) []byte {
	for _, b := range text {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		dst = append(dst, b)
	}
	return dst
}

// Take empties the buffer. It returns the lines, the number of matching lines that did not fit, and the sampling ratio
// that was in force. It then adapts the ratio to the traffic since the previous call.
func (v *LiveView) Take(now time.Time) (lines []LiveLine, dropped, ratio int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	lines, v.lines = v.lines, nil
	dropped, ratio = max(0, v.matched.Swap(0)-int64(v.options.MaxLines)), v.ratio.Load()
	rate := float64(v.examined.Swap(0)*ratio) / max(now.Sub(v.taken), time.Millisecond).Seconds()
	v.ratio.Store(1 + int64(rate)*int64(len(v.tap.list()))/maxLiveRate)
	v.taken = now
	return lines, dropped, ratio
}
