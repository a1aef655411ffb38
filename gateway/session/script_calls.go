package session

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
)

// Commands called by a script are counted on the client's node, like all other commands.

// topicScriptCalls is the topic of the piggybacked messages that list the commands called by a delegated script. Each
// entry holds the command's number, its outcome, and the length-prefixed error code from ScriptCall.Error.
const topicScriptCalls peer.Topic = 'L'

// These are the bits of a script call's outcome.
const (
	scriptCallFailed = 1 << iota
	scriptCallRejected
)

var errMalformedScriptCalls = errors.New("malformed list of script calls")

// monitorScriptCalls sends the commands called by a script to MONITOR clients.
func (srv *Server) monitorScriptCalls(calls []saga.ScriptCall) {
	for i := range calls {
		if calls[i].Args != nil {
			srv.hub.FeedMonitors(nil, calls[i].DB, calls[i].Args)
		}
	}
}

// countScriptCalls adds the commands called by a script to the node's statistics.
func (srv *Server) countScriptCalls(calls []saga.ScriptCall) {
	if n := srv.Metrics.CountScriptCalls(calls, srv.Admission.Limits().Slow.Tracking); n > 0 {
		srv.Stats.Errors.Add(n)
	}
}

// EncodeScriptCalls implements peer.Hooks.EncodeScriptCalls. It also sends the calls to MONITOR clients, because the
// encoded message omits their arguments.
func (srv *Server) EncodeScriptCalls(dst []byte, calls []saga.ScriptCall) (peer.Topic, []byte) {
	srv.monitorScriptCalls(calls)
	for i := range calls {
		c, number, outcome := &calls[i], uint64(0), byte(0)
		if c.Cmd != nil {
			number = uint64(c.Cmd.Number)
		}
		if c.Failed {
			outcome |= scriptCallFailed
		}
		if c.Rejected {
			outcome |= scriptCallRejected
		}
		code := bytes.Trim(c.Error, "-\r\n")
		dst = append(binary.AppendUvarint(dst, number), outcome)
		dst = append(binary.AppendUvarint(dst, uint64(len(code))), code...)
	}
	return topicScriptCalls, dst
}

// scriptCallsListener returns the listener for topicScriptCalls.
func (srv *Server) scriptCallsListener() peer.Listener {
	return func(_ topology.MemberNumber, content []byte, _ func([]byte)) error {
		calls := make([]saga.ScriptCall, 0, 8)
		for len(content) > 0 {
			number, n := binary.Uvarint(content)
			if n <= 0 || n == len(content) {
				return errMalformedScriptCalls
			}
			outcome, rest := content[n], content[n+1:]
			size, n := binary.Uvarint(rest)
			if n <= 0 || size > uint64(len(rest)-n) {
				return errMalformedScriptCalls
			}
			code := rest[n : n+int(size)]
			if bytes.ContainsAny(code, "\r\n") {
				return errMalformedScriptCalls
			}
			c := saga.ScriptCall{Cmd: srv.Table.ByNumber(number), Failed: outcome&scriptCallFailed != 0,
				Rejected: outcome&scriptCallRejected != 0}
			if size > 0 {
				c.Error = append(append([]byte{'-'}, code...), "\r\n"...)
			}
			calls, content = append(calls, c), rest[n+int(size):]
		}
		srv.countScriptCalls(calls)
		return nil
	}
}
