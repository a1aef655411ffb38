package primary

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/transcripttest"
)

// TestTranscripts runs the files in testdata. The output lists the actions, followed by the machine's state. SHARDS is
// a list such as 0,1, and every command that delivers a result also accepts "error". The commands are:
//
//	view EPOCH [confirmed=SHARDS] [missing=SHARDS] [awaited=SHARDS] [returning=SHARDS] [stale] [leaving] [gone]
//	tick [COUNT] [suspected] [unresponsive] [outgrown]
//	connected, link-failed, caught-up, removed
//	added EPOCH, dropped EPOCH
//	inspected [held=SHARDS] [missing=SHARDS]
//	sent [busy] [full]
//	switchover SHARDS, sealed, switched EPOCH
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		m, event := New(), uint64(0)
		return func(command string) string {
			actions := run(m, event, strings.Fields(command))
			event++
			return formatActions(actions) + fmt.Sprintf("[%s, %s]",
				[...]string{"detached", "connecting", "streaming", "disconnected", "stopped"}[m.link],
				[...]string{"asynchronous", "catching up", "joining", "listed"}[m.membership])
		}
	})
}

var errInjected = errors.New("injected error")

// command is a line of a transcript.
type command []string

func (c command) has(word string) bool { return slices.Contains(c, word) }

// number returns the first argument, or 0 if that is not a number.
func (c command) number() uint64 {
	n, _ := strconv.ParseUint(append(c, "")[1], 10, 64)
	return n
}

func (c command) err() error {
	return map[string]error{"error": errInjected, "busy": ErrBusy, "full": ErrFull}[c[len(c)-1]]
}

// list returns the numbers in the argument that starts with prefix.
func (c command) list(prefix string) (numbers []int) {
	for _, word := range c[1:] {
		if list, ok := strings.CutPrefix(word, prefix); ok {
			for text := range strings.SplitSeq(list, ",") {
				n, _ := strconv.Atoi(text)
				numbers = append(numbers, n)
			}
		}
	}
	return numbers
}

func (c command) shards(prefix string) (shards []Shard) {
	for _, n := range c.list(prefix) {
		shards = append(shards, Shard{Number: n, Epoch: 1, Wanted: true})
	}
	return shards
}

func (c command) view() View {
	v := View{
		Epoch: c.number(), Gone: c.has("gone"), Leaving: c.has("leaving"), HasStaleCopies: c.has("stale"),
		Awaited: c.list("awaited=") != nil, Unconfirmed: c.shards("missing="), Returning: c.list("returning="),
	}
	for _, n := range slices.Concat(c.list("confirmed="), c.list("missing="), c.list("awaited="), v.Returning) {
		v.Selected.Add(n)
		v.Needed = true
	}
	return v
}

// run executes the command with the given index. It panics if the command is unknown.
func run(m *Machine, index uint64, c command) (actions []Action) {
	switch c[0] {
	case "view":
		return m.OnView(c.view())
	case "tick":
		for range max(c.number(), 1) {
			actions = append(actions, m.OnTick(Health{c.has("suspected"), c.has("unresponsive"), c.has("outgrown")})...)
		}
		return actions
	case "connected":
		return m.OnConnected(c.err())
	case "link-failed":
		return m.OnLinkFailed(errInjected)
	case "caught-up":
		return m.OnCaughtUp(c.err())
	case "added":
		return m.OnAdded(c.number(), c.err())
	case "dropped":
		return m.OnDropped(c.number(), c.err())
	case "inspected":
		return m.OnInspected(c.shards("held="), c.shards("missing="), c.err())
	case "sent":
		return m.OnSent(c.err())
	case "removed":
		return m.OnRemoved()
	case "switchover":
		return m.OnSwitchover(Switchover{ID: index, Shards: c.list("")})
	case "sealed":
		return m.OnSealed(c.err())
	case "switched":
		return m.OnSwitched(c.number(), c.err())
	}
	panic("unknown command " + c[0])
}

func formatActions(actions []Action) (text string) {
	numbers := func(shards []Shard) (list []int) {
		for _, s := range shards {
			list = append(list, s.Number)
		}
		return list
	}
	for _, action := range actions {
		text += strings.TrimPrefix(fmt.Sprintf("%T", action), "primary.")
		switch a := action.(type) {
		case Connect:
			if a.ReplayBacklog {
				text += " and replay the backlog"
			}
		case Disconnect:
			text += ": " + a.Cause.Error()
		case Drop:
			text += ": " + a.Cause.Error()
		case Add:
			for _, s := range a.Shards {
				text += fmt.Sprint(" ", s.Shard)
			}
		case Inspect:
			text += fmt.Sprint(" ", numbers(a.Shards))
		case Send:
			text += fmt.Sprint(" ", numbers(a.Shards))
		case Seal:
			text += fmt.Sprint(" ", a.Shards)
		case Respond:
			text += fmt.Sprint(" ", a.Shards, ": ", a.Err)
		}
		text += "\n"
	}
	return text
}
