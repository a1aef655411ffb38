package programs

import (
	"bytes"
	"math"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/stream"
)

const (
	errUnbalanced reply.Error = "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must " +
		"be specified."
	errUnbalancedGroup reply.Error = "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' " +
		"must be specified."
	errClaimOnly    reply.Error = "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead."
	errMinIdleInt   reply.Error = "ERR min-idle-time is not an integer or out of range"
	errMinIdleNeg   reply.Error = "ERR min-idle-time must be a positive integer"
	errGroupOnly    reply.Error = "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead."
	errNoAckOnly    reply.Error = "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."
	errMissingGroup reply.Error = "ERR Missing GROUP option for XREADGROUP"
	errNewOnly      reply.Error = "ERR The > ID can be specified only when calling XREADGROUP using the GROUP " +
		"<group> <consumer> option."
	errTimeoutInt reply.Error = "ERR timeout is not an integer or out of range"
)

// errMeaningless returns the error for an ID of XREAD that is given to XREADGROUP.
func errMeaningless(id []byte) reply.Error {
	return reply.Error("ERR The " + string(id) + " ID is meaningless in the context of XREADGROUP: you want to read " +
		"the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The " +
		string(id) + " ID would just return an empty result set.")
}

// streamRead holds the parsed arguments of XREAD or XREADGROUP.
type streamRead struct {
	keys, ids [][]byte // each ID is explicit, lastIDArg, stream.LastEntry or stream.NewEntries
	count     int64    // maximum entries per stream; 0 means all
	blocks    bool
	timeout   int64    // in milliseconds; 0 means no timeout
	group     [][]byte // group name, consumer name and the options of the step; nil for XREAD
	claim     [][]byte // the CLAIM option and its argument, or nil
}

// lastIDArg is the argument that stands for the ID of a stream's last entry.
const lastIDArg = "$"

func readStreams(t *saga.Tx, grouped bool) {
	var r streamRead
	if !r.parse(t, grouped) || !r.check(t) {
		return
	}
	if r.tryRead(t) {
		return
	}
	if !r.blocks || !canBlock(t) {
		t.Out.NullArray()
		return
	}
	r.block(t)
}

// parse parses the arguments but does not validate the IDs. On failure it writes the error reply.
func (r *streamRead) parse(t *saga.Tx, grouped bool) (ok bool) {
	var noAck [][]byte
	for i := 1; i < len(t.Args); i++ {
		arg, rest := t.Args[i], t.Args[i+1:]
		switch ok = true; {
		case len(rest) > 0 && engine.IsKeyword(arg, "BLOCK"):
			i++
			ok = r.parseTimeout(t, rest[0])
		case len(rest) > 0 && engine.IsKeyword(arg, "COUNT"):
			i++
			if r.count, ok = num.ParseInt(rest[0]); !ok {
				t.Out.Error(reply.ErrNotInteger)
			}
			r.count = max(r.count, 0)
		case len(rest) > 0 && engine.IsKeyword(arg, "STREAMS"):
			return r.parseKeys(t, rest, grouped, noAck)
		case len(rest) > 1 && engine.IsKeyword(arg, "GROUP"):
			i += 2
			r.group = rest[:2:2]
			if !grouped {
				t.Out.Error(errGroupOnly)
				return false
			}
		case len(rest) > 0 && engine.IsKeyword(arg, "CLAIM"):
			r.claim = t.Args[i : i+2]
			i++
			ok = checkMinIdle(t, rest[0], grouped)
		case engine.IsKeyword(arg, "NOACK"):
			if noAck = t.Args[i : i+1]; !grouped {
				t.Out.Error(errNoAckOnly)
				return false
			}
		default:
			t.Out.Error(reply.ErrSyntax)
			return false
		}
		if !ok {
			return false
		}
	}
	t.Out.Error(reply.ErrSyntax)
	return false
}

func (r *streamRead) parseTimeout(t *saga.Tx, text []byte) (ok bool) {
	r.blocks = true
	if r.timeout, ok = num.ParseInt(text); !ok {
		t.Out.Error(errTimeoutInt)
		return false
	}
	r.timeout, ok = checkTimeout(t, r.timeout)
	return ok
}

// checkMinIdle validates the argument of CLAIM. On failure it writes the error reply.
func checkMinIdle(t *saga.Tx, text []byte, grouped bool) bool {
	switch ms, ok := num.ParseInt(text); {
	case !grouped:
		t.Out.Error(errClaimOnly)
	case !ok:
		t.Out.Error(errMinIdleInt)
	case ms < 0:
		t.Out.Error(errMinIdleNeg)
	default:
		return true
	}
	return false
}

func (r *streamRead) parseKeys(t *saga.Tx, args [][]byte, grouped bool, noAck [][]byte) bool {
	if len(args)%2 != 0 && grouped {
		t.Out.Error(errUnbalancedGroup)
		return false
	}
	if len(args)%2 != 0 {
		t.Out.Error(errUnbalanced)
		return false
	}
	if grouped && r.group == nil {
		t.Out.Error(errMissingGroup)
		return false
	}
	r.keys, r.ids = args[:len(args)/2], args[len(args)/2:]
	if grouped {
		if max(len(r.group[0]), len(r.group[1])) > stream.MaxName {
			t.Out.Error(stream.ErrLongName)
			return false
		}
		r.group = append(append(r.group, r.claim...), noAck...)
	}
	return true
}

// check validates the IDs and writes the first error. It also checks the keys and groups up front if an ID is invalid
// or if XREADGROUP reads several streams. In other cases the read steps report those errors.
func (r *streamRead) check(t *saga.Tx) bool {
	n, errReply := r.firstInvalidID()
	if errReply == "" {
		if r.group == nil || n == 1 {
			return true
		}
	}
	for _, resp := range r.lastIDs(t, r.keys[:n]) {
		if v, _ := reply.Parse(resp); v.IsError() {
			t.Out.Error(reply.Error(v.Bulk))
			return false
		}
	}
	if errReply != "" {
		t.Out.Error(errReply)
	}
	return errReply == ""
}

// firstInvalidID returns the error for the first invalid ID, and the number of keys that must be checked before that
// error is reported.
func (r *streamRead) firstInvalidID() (keys int, errReply reply.Error) {
	for i, id := range r.ids {
		switch string(id) {
		case lastIDArg, stream.LastEntry:
			if r.group != nil {
				return i + 1, errMeaningless(id)
			}
		case stream.NewEntries:
			if r.group == nil {
				return i + 1, errNewOnly
			}
		default:
			if _, ok := stream.ParseID(id, 0); !ok {
				return i + 1, stream.ErrID
			}
		}
	}
	return len(r.ids), ""
}

// lastIDs returns one reply per key: the stream's last ID, or an error if it cannot be read.
func (r *streamRead) lastIDs(t *saga.Tx, keys [][]byte) [][]byte {
	steps := make([]saga.Step, len(keys))
	for i, key := range keys {
		args := [][]byte{nil, key}
		if r.group != nil {
			args = append(args, r.group[0])
		}
		steps[i] = saga.Step{Cmd: t.Find("~xcheck"), Args: args, Key: 1}
	}
	t.Do(steps)
	replies := make([][]byte, len(keys))
	for i := range steps {
		replies[i] = steps[i].Reply
	}
	return replies
}

// tryRead replies with the available entries or with an error, and reports whether it wrote a reply.
func (r *streamRead) tryRead(t *saga.Tx) bool {
	name := "~xread"
	if r.group != nil {
		name = "~xreadgroup"
	}
	if len(r.keys) == 1 && string(r.ids[0]) != lastIDArg && t.Call.Resumed == nil {
		return r.tryReadOne(t, name)
	}
	steps := make([]saga.Step, 0, len(r.keys))
	rereads := r.rereads()
	share := int64(maxRereadEntries / max(len(rereads), 1))
	for i, key := range r.keys {
		if string(r.ids[i]) == lastIDArg {
			steps = append(steps, saga.Step{Cmd: t.Find("~xcheck"), Args: [][]byte{nil, key}, Key: 1})
			continue
		}
		count := r.count
		if rereads[i] && (count == 0 || count > share) {
			count = share + 1 // read one extra entry to detect that the share is exceeded
		}
		steps = append(steps, saga.Step{Cmd: t.Find(name), Args: r.args(key, r.ids[i], count), Key: 1})
		if r.claim != nil && string(r.ids[i]) != stream.NewEntries { // as in Redis, later streams ignore CLAIM too
			r.group, r.claim = slices.Delete(r.group, 2, 4), nil
		}
	}
	replies := reply.Writer{Proto: t.Out.Proto}
	t.DoIn(&replies, steps)
	nonEmpty, failure := 0, reply.Error("")
	for i := range steps {
		resp := steps[i].Reply
		switch {
		case len(resp) == 0 || string(r.ids[i]) == lastIDArg && resp[0] != '-':
			steps[i].Reply = nil
		case resp[0] != '-':
			if rereads[i] && arrayLen(resp) > share {
				t.CheckReplyLimit(math.MaxInt) // always exceeds the reply limit, which rolls back the deliveries
			}
			nonEmpty++
		case failure == "":
			v, _ := reply.Parse(resp)
			failure = reply.Error(v.Bulk)
		}
	}
	// A blocked XREAD is woken only by new entries, not by a key that gets another type.
	if nonEmpty == 0 && (failure == "" || t.Call.Resumed != nil && r.group == nil) {
		return false
	}
	if failure != "" {
		t.Out.Error(failure)
		return true
	}
	stream.WriteReadHeader(t.Out, nonEmpty)
	for i := range steps {
		if resp := steps[i].Reply; len(resp) > 0 {
			stream.WriteKey(t.Out, r.keys[i])
			t.Out.Raw(resp)
		}
	}
	return true
}

// maxRereadEntries limits how many pending entries one XREADGROUP may deliver for repeated keys. Each repetition gets
// an equal share. The reply limit alone would allow millions of deliveries, each of which is a journaled write.
const maxRereadEntries = 1 << 16

// rereads returns the positions in r.keys that read a stream's pending entries for a second or later time.
func (r *streamRead) rereads() map[int]bool {
	if r.group == nil {
		return nil
	}
	var positions map[int]bool
	seen := map[string]bool{}
	for i, key := range r.keys {
		switch {
		case string(r.ids[i]) == stream.NewEntries && r.claim == nil: // a new entry is delivered only once
		case !seen[string(key)]:
			seen[string(key)] = true
		case positions == nil:
			positions = map[int]bool{i: true}
		default:
			positions[i] = true
		}
	}
	return positions
}

// arrayLen returns the number of elements of an encoded array.
func arrayLen(array []byte) int64 {
	n, _ := num.ParseInt(array[1:bytes.IndexByte(array, '\r')])
	return n
}

// tryReadOne reads a single stream and reports whether it wrote a reply. Unlike tryRead, it writes the entries directly
// to the client's output.
func (r *streamRead) tryReadOne(t *saga.Tx, name string) bool {
	start := len(t.Out.Buf)
	stream.WriteReadHeader(t.Out, 1)
	stream.WriteKey(t.Out, r.keys[0])
	head := len(t.Out.Buf)
	steps := t.Steps(1)
	var args [maxReadStepArgs][]byte
	steps[0] = saga.Step{Cmd: t.Find(name), Key: 1,
		Args: t.StepArgs(r.appendArgs(args[:0], t.Buffer(maxIntBytes), r.keys[0], r.ids[0], r.count)...)}
	t.DoAndReply(steps)
	switch {
	case len(t.Out.Buf) == head:
		t.Out.Buf = t.Out.Buf[:start]
		return false
	case t.Out.Buf[head] == '-':
		t.Out.Buf = append(t.Out.Buf[:start], t.Out.Buf[head:]...)
	}
	return true
}

// args returns the arguments of a step that reads one stream.
func (r *streamRead) args(key, id []byte, count int64) [][]byte {
	return r.appendArgs(make([][]byte, 0, maxReadStepArgs), nil, key, id, count)
}

// appendArgs appends the result of args to dst. It formats count in buf.
func (r *streamRead) appendArgs(dst [][]byte, buf, key, id []byte, count int64) [][]byte {
	return append(append(dst, nil, key, id, num.AppendInt(buf, count)), r.group...)
}

// maxReadStepArgs is the number of arguments of an ~xreadgroup step that has all options.
const maxReadStepArgs = 9

// block blocks the call until an entry arrives. It copies every argument that it retains.
func (r *streamRead) block(t *saga.Tx) {
	saved := streamRead{count: r.count, group: cloneAll(r.group)}
	again := r.resolveLastIDs(t)
	afterID := make(map[string][]byte, len(r.keys))
	for i, key := range r.keys {
		if _, again := afterID[string(key)]; !again {
			afterID[string(key)] = bytes.Clone(r.ids[i])
		}
	}
	serve := t.Find("~xserve")
	if len(afterID) < len(r.keys) { // That step reads a stream only once.
		serve = nil
	}
	blockOnKeys(t, r.keys, &saga.Blocked{
		Waiter: &engine.Waiter{Kind: keyspace.Stream, FailsIfDeleted: r.group != nil, Serve: serve,
			Probe: t.Find("~xprobe"), Args: func(key []byte) [][]byte {
				return saved.args(key, afterID[string(key)], saved.count)
			}},
		Timeout: r.timeout, RetryAfter: r.claimDelay(t), Args: again,
	})
}

// claimDelay returns the number of milliseconds after which an entry may have become claimable, or 0 without CLAIM.
func (r *streamRead) claimDelay(t *saga.Tx) int64 {
	if r.claim == nil {
		return 0
	}
	steps := make([]saga.Step, len(r.keys))
	for i, key := range r.keys {
		steps[i] = saga.Step{Cmd: t.Find("~xclaimdelay"), Args: r.args(key, r.ids[i], 0), Key: 1}
	}
	t.Do(steps)
	delay := maxTimeout
	for i := range steps {
		v, _ := reply.Parse(steps[i].Reply)
		delay = min(delay, v.Int)
	}
	return delay
}

// resolveLastIDs replaces each lastIDArg with the stream's current last ID. It returns the call's arguments with these
// replacements, or nil if there were none.
func (r *streamRead) resolveLastIDs(t *saga.Tx) (retryArgs [][]byte) {
	var keys [][]byte
	for i, id := range r.ids {
		if string(id) == lastIDArg {
			keys = append(keys, r.keys[i])
		}
	}
	if len(keys) == 0 {
		return nil
	}
	replies := r.lastIDs(t, keys)
	retryArgs = cloneAll(t.Args)
	r.ids = retryArgs[len(retryArgs)-len(r.ids):]
	for i, id := range r.ids {
		if string(id) == lastIDArg {
			v, _ := reply.Parse(replies[0])
			r.ids[i], replies = bytes.Clone(v.Bulk), replies[1:]
		}
	}
	return retryArgs
}

func cloneAll(texts [][]byte) (clones [][]byte) {
	for _, text := range texts {
		clones = append(clones, bytes.Clone(text))
	}
	return clones
}
