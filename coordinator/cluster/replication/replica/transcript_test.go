package replica

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/transcripttest"
)

// TestTranscripts runs the files in testdata. The commands are:
//
//	records FROM TO                receives the records between two positions
//	frame NAME, request NAME       receives another frame or a request
//	urgent NAME                    receives a request that must not wait for a commit
//	commit POSITION                receives a commit position
//	reset, reconnect               the primary starts over, or opens a new link
//	acknowledge                    prints the position that the replica acknowledges
//	seal VERSION                   the catalog's leader seals the log
//	version VERSION                the catalog says that the log has a new version
//	release SHARD POSITION         the catalog says that a shard was switched over
//	end CUT                        the catalog says that the log has ended
//	split SIZE                     shortens the next entry
//	apply [COUNT]                  pops that many entries, or all that are ready
//
// The output lists the popped entries, and ends with the machine's positions and the sizes of its queue.
func TestTranscripts(t *testing.T) {
	transcripttest.Run(t, func() transcripttest.Machine {
		m := &Machine{}
		return func(command string) string {
			output := run(m, strings.Fields(command))
			return output + fmt.Sprintf("applied=%d committed=%d stored=%d ready=%dB waiting=%dB",
				m.applied, m.Committed(), m.Stored(), m.ReadyBytes(), m.UncommittedBytes())
		}
	})
}

// run executes a command, and returns the lines of its output. It panics if the command is malformed.
func run(m *Machine, words []string) (output string) {
	number := func(i int) uint64 {
		n, err := strconv.ParseUint(words[i], 10, 64)
		if err != nil {
			panic(err)
		}
		return n
	}
	accepted := true
	switch words[0] {
	case "records":
		m.ReceiveRecords(make([]byte, number(2)-number(1)), number(2))
	case "frame":
		m.Receive(Frame, []byte(words[1]))
	case "request":
		m.Receive(Request, []byte(words[1]))
	case "urgent":
		m.ReceiveUrgent([]byte(words[1]))
	case "commit":
		m.Commit(number(1))
	case "reset":
		m.Reset()
	case "reconnect":
		m.Reconnect()
	case "acknowledge":
		var position uint64
		position, accepted = m.Acknowledge()
		output = fmt.Sprintf("acknowledges %d\n", position)
	case "seal":
		accepted = m.Seal(number(1))
	case "version":
		if m.SetVersion(number(1)) {
			output = "unsealed\n"
		}
	case "release":
		accepted = m.Release(int(number(1)), 1, number(2))
	case "end":
		accepted = m.End(number(1))
	case "split":
		m.SplitNext(int(number(1)))
	case "apply":
		for n := uint64(0); m.Next() != nil && (len(words) == 1 || n < number(1)); n++ {
			output += describe(m.Pop()) + "\n"
		}
	default:
		panic("unknown command " + words[0])
	}
	if !accepted {
		return "refused\n"
	}
	return output
}

func describe(e Entry) string {
	switch e.Kind {
	case Records:
		return fmt.Sprintf("records %d to %d", e.start(), e.Position)
	case Release:
		return fmt.Sprintf("release shard %d at %d", e.Shard, e.Position)
	case Reset:
		return "reset"
	case End:
		return fmt.Sprintf("end at %d", e.Position)
	}
	return string(e.Data)
}
