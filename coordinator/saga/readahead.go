package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Scripts often fetch key names with SCAN or SMEMBERS and then access those keys one by one. Such keys are undeclared,
// so each access would take a round trip. When a script accesses a key whose name appeared in an earlier reply, it will
// probably access the following names next, so those keys are read ahead into the workspace. This serves the runs that
// cannot rehearse, such as those of functions.

const (
	// minReadahead is the initial number of keys to read ahead. It grows up to maxReadahead as the script uses them.
	minReadahead, maxReadahead = 8, 512
	// minHintBytes and maxHintBytes bound the size of the replies that are searched for key names.
	minHintBytes, maxHintBytes = 64, 1 << 20
)

// readahead holds the script's latest reply that may contain key names.
type readahead struct {
	reply  []byte
	offset int // the offset in reply of the first name that has not been fetched yet
	window int // how many keys to fetch next time; 0 disables readahead
}

// noteReply ends a script's command. It remembers the reply if it may contain key names.
func (r *run) noteReply(cmd *command.Info, reply []byte) {
	r.rehearsal.midCommand = false
	if r.useWorkspace && cmd.Flags&command.ReadOnly != 0 && len(reply) >= minHintBytes && len(reply) <= maxHintBytes &&
		(reply[0] == '*' || reply[0] == '~') {
		r.readahead = readahead{reply: slices.Clone(reply), window: minReadahead}
	}
}

// next returns the next name in the reply, or nil if there is none.
func (r *readahead) next() []byte {
	for r.offset < len(r.reply) {
		line := r.reply[r.offset:]
		end := bytes.IndexByte(line, '\n') + 1
		if line[0] != '$' || line[1] == '-' {
			r.offset += end
			continue
		}
		text, size := reply.Bulk(line)
		r.offset += size
		return text
	}
	return nil
}

// predict returns the keys that the script will probably access after key, omitting any that are already in the
// workspace.
func (r *readahead) predict(key []byte, ws *workspace) (names [][]byte) {
	if r.window == 0 {
		return nil
	}
	from := r.offset
	name := r.next()
	for name != nil && !bytes.Equal(name, key) {
		name = r.next()
	}
	if name == nil {
		r.offset = from // The key is not named in the reply.
		return nil
	}
	for len(names) < r.window-1 {
		if name = r.next(); name == nil {
			break
		}
		if !bytes.Equal(name, key) && (ws == nil || !ws.keys.contains(name) && !ws.shardOnly.contains(name)) {
			names = append(names, name)
		}
	}
	r.window = min(4*r.window, maxReadahead)
	slices.SortFunc(names, bytes.Compare)
	return slices.CompactFunc(names, bytes.Equal)
}
