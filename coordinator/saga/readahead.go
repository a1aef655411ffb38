package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Scripts often look up names, with SCAN or SMEMBERS, and then use one key after the other. Such keys are not declared,
// so each command would take a round of messages. When a script uses a key whose name was in a reply that it has had,
// the keys whose names follow are probably next. So they are fetched together into a workspace.

const (
	// firstAhead is how many keys are fetched together at first, and mostAhead later, if the script uses them.
	minReadahead, maxReadahead = 8, 512
	// leastHeard and mostHeard are the sizes of replies that may name keys, in bytes.
	minHintBytes, maxHintBytes = 64, 1 << 20
)

// heard is the last reply that a script has had which may name keys.
type readahead struct {
	reply  []byte
	offset int // where the names are that have not been fetched yet
	window int // how many are to be fetched next time, 0: it did not help
}

// hear remembers a reply to a command of a script.
func (r *run) noteReply(cmd *command.Info, reply []byte) {
	if r.useWorkspace && cmd.Flags&command.ReadOnly != 0 && len(reply) >= minHintBytes && len(reply) <= maxHintBytes && reply[0] == '*' {
		r.readahead = readahead{reply: slices.Clone(reply), window: minReadahead}
	}
}

// next returns the next name, nil: there is none.
func (h *readahead) next() []byte {
	for h.offset < len(h.reply) {
		line := h.reply[h.offset:]
		end := bytes.IndexByte(line, '\n') + 1
		if line[0] != '$' || line[1] == '-' {
			h.offset += end
			continue
		}
		text, size := reply.Bulk(line)
		h.offset += size
		return text
	}
	return nil
}

// ahead returns the keys that a script probably uses next, now that it uses this one: those that
// the workspace does not have.
func (h *readahead) predict(key []byte, d *workspace) (names [][]byte) {
	if h.window == 0 {
		return nil
	}
	from := h.offset
	name := h.next()
	for name != nil && !bytes.Equal(name, key) {
		name = h.next()
	}
	if name == nil {
		h.offset = from // it is another key
		return nil
	}
	for len(names) < h.window-1 {
		if name = h.next(); name == nil {
			break
		}
		if !bytes.Equal(name, key) && (d == nil || !d.keys.has(name) && !d.shardOnly.has(name)) {
			names = append(names, name)
		}
	}
	h.window = min(4*h.window, maxReadahead)
	slices.SortFunc(names, bytes.Compare)
	return slices.CompactFunc(names, bytes.Equal)
}
