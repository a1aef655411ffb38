package enginetest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// StartTime is the initial time of a Harness, in Unix milliseconds.
const StartTime = 1_700_000_000_000

// Harness is an engine under test. Its fields may be changed between commands.
type Harness struct {
	Engine  *engine.Engine
	Table   *command.Table
	Config  *engine.Config // shared with the engine
	Now     int64          // Unix milliseconds
	DB      int
	Proto   uint8             // RESP version of the replies: 2 or 3
	Journal *keyspace.Journal // if not nil, records how to undo subsequent commands
	Events  []string          // "event key" of each keyspace event, in order
	Wounded []engine.SagaID

	t       testing.TB
	out     reply.Writer
	keys    []command.KeyPos
	request engine.Request
}

// New returns a Harness with an empty shard, the given commands and Redis's default configuration. All keyspace events
// except "new" and "keymiss" are enabled. The configure functions may adjust the engine's options. The test fails
// if it leaves the histograms of value sizes wrong.
func New(t testing.TB, commands []engine.Command, configure ...func(*engine.Options)) *Harness {
	t.Helper()
	table, err := command.NewTable(Specs(commands))
	if err != nil {
		t.Fatal(err)
	}
	h := &Harness{Table: table, Config: engine.DefaultConfig(), Now: StartTime, Proto: reply.RESP2, t: t}
	h.Config.Notify = ^engine.NotifyOptIn
	opts := engine.Options{
		Slots: slot.Count, Seed: 1, Handlers: engine.Handlers(table, commands),
		Makers: &keyspace.Makers{}, Effects: (*effects)(h), Config: h.Config,
	}
	for _, f := range configure {
		f(&opts)
	}
	h.Engine = engine.New(opts)
	h.Engine.KS.Advance(h.Now)
	t.Cleanup(h.Engine.KS.Close)
	t.Cleanup(func() {
		if err := h.Engine.KS.CheckSizes(); err != nil {
			t.Error(err)
		}
	})
	return h
}

// Specs returns the top-level specs of commands, for command.NewTable. Subcommands are omitted, because their container
// commands already list them.
func Specs(commands []engine.Command) (specs []*command.Spec) {
	sub := map[*command.Spec]bool{}
	for _, c := range commands {
		for _, s := range c.Spec.Subs {
			sub[s] = true
		}
	}
	for _, c := range commands {
		if !sub[c.Spec] {
			specs = append(specs, c.Spec)
		}
	}
	return specs
}

type effects Harness

func (e *effects) Notify(event engine.Event) {
	e.Events = append(e.Events, event.Name+" "+string(event.Key))
}

func (e *effects) Wound(saga engine.SagaID) { e.Wounded = append(e.Wounded, saga) }

// Do runs a command line and returns its reply. Arguments may be quoted like Go strings.
func (h *Harness) Do(line string) string {
	h.t.Helper()
	return h.DoArgs(h.splitArgs(line)...)
}

// DoArgs runs a command that is given as separate arguments, and returns its reply.
func (h *Harness) DoArgs(strs ...string) string {
	h.t.Helper()
	args := make([][]byte, len(strs))
	for i, s := range strs {
		args[i] = []byte(s)
	}
	return strings.TrimSuffix(strings.ReplaceAll(string(h.Raw(args)), "\r\n", " "), " ")
}

// Expect runs a command line and fails the test if its reply is not want.
func (h *Harness) Expect(line, want string) {
	h.t.Helper()
	if got := h.Do(line); got != want {
		h.t.Errorf("%s\n got %s\nwant %s", line, got, want)
	}
}

// ExpectEvents fails the test unless the keyspace events since the last call are exactly want, and then clears them.
func (h *Harness) ExpectEvents(want ...string) {
	h.t.Helper()
	h.Engine.FlushEffects()
	if !slices.Equal(h.Events, want) {
		h.t.Errorf("events\n got %q\nwant %q", h.Events, want)
	}
	h.Events = h.Events[:0]
}

// Raw runs a command and returns the encoded reply, which is valid until the next command. The harness itself allocates
// only for keyspace events; see engine.Config.Notify.
func (h *Harness) Raw(args [][]byte) []byte {
	h.t.Helper()
	info, errReply := h.resolve(args)
	h.out = reply.Writer{Buf: h.out.Buf[:0], Proto: h.Proto}
	if errReply != "" {
		h.out.Error(errReply)
		return h.out.Buf
	}
	r := &h.request
	*r = engine.Request{Cmd: info, DB: h.DB, Key: h.keyIndex(info, args), Args: args, Out: &h.out, Now: h.Now}
	if r.Key > 0 {
		r.Slot = h.Engine.KS.SlotOf(args[r.Key])
	}
	if h.Journal != nil {
		h.Engine.Step(r, h.Journal)
	} else if h.Engine.Handle(r) {
		h.t.Fatalf("%s: blocked by a locked key", info.FullName)
	}
	return h.out.Buf
}

// Record returns the record of a key, and fails the test if the key does not exist.
func (h *Harness) Record(key string) data.Ref {
	h.t.Helper()
	var k keyspace.Key
	h.Engine.KS.Key(&k, h.DB, []byte(key))
	r := h.Engine.KS.Peek(&k)
	if r == 0 {
		h.t.Fatalf("key %s does not exist", key)
	}
	return r
}

// Snapshot returns a sorted description of every key in every database. Each line shows the key's type, encoding,
// expiry and stored value. For a large value, it shows the number of elements instead.
func (h *Harness) Snapshot() string {
	var keys []string
	for db := range keyspace.Databases {
		h.Engine.KS.Scan(db, 0, 1<<40, func(r data.Ref) {
			keys = append(keys, fmt.Sprintf("%d %s", db, h.describe(r)))
		})
	}
	slices.Sort(keys)
	return strings.Join(keys, "\n")
}

func (h *Harness) describe(r data.Ref) string {
	ks := h.Engine.KS
	key, expiry := ks.Arena.Key(r), ks.Expiry(r)
	if ks.Kind(r) == keyspace.String {
		return fmt.Sprintf("%q string int=%v %d %q", key, ks.IsInt(r), expiry, ks.Arena.Val(r))
	}
	if o := ks.Object(r); o != nil {
		return fmt.Sprintf("%q %v %s %d %d elements", key, o.Kind(), o.Encoding(), expiry, o.Len())
	}
	return fmt.Sprintf("%q %v %d %q", key, ks.Kind(r), expiry, ks.Arena.Val(r))
}

func (h *Harness) resolve(args [][]byte) (*command.Info, reply.Error) {
	if info := h.Table.Internal(string(args[0])); info != nil {
		return info, ""
	}
	return h.Table.Resolve(args)
}

// keyIndex returns the position of the command's key in args, or 0 if it has none.
func (h *Harness) keyIndex(info *command.Info, args [][]byte) int {
	if info.KeyPos > 0 {
		return info.KeyPos
	}
	keys, err := command.Keys(info, args, h.keys[:0])
	if err != nil || len(keys) == 0 {
		return 0
	}
	h.keys = keys
	return keys[0].Pos
}

// splitArgs splits a line at the spaces that are outside double quotes.
func (h *Harness) splitArgs(line string) (args []string) {
	h.t.Helper()
	for rest := strings.TrimLeft(line, " "); rest != ""; rest = strings.TrimLeft(rest, " ") {
		if rest[0] == '"' {
			quoted, err := strconv.QuotedPrefix(rest)
			if err != nil {
				h.t.Fatalf("%s: %v", line, err)
			}
			arg, _ := strconv.Unquote(quoted)
			args, rest = append(args, arg), rest[len(quoted):]
			continue
		}
		arg, after, _ := strings.Cut(rest, " ")
		args, rest = append(args, arg), after
	}
	return args
}
