package session

import (
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// While a script runs for longer than busy-reply-threshold, on any node, all nodes refuse most commands, as one Redis
// does: whoever waits for its keys would not hear anything until SCRIPT KILL.

const busyName = "~busy"

// ~busy <node> <kind> tells which saga.ScriptKind of slow scripts a node runs.
var busyRow = command.Row{
	Name: busyName, Number: 411, Group: command.GroupScripting, Arity: 3,
	Flags: command.Internal, Route: command.RouteLocal,
}

func tellBusy(srv *Server, busy saga.ScriptKind) {
	cmd, d, word := srv.Env.Find(busyName), srv.Env.Where.Load(), strconv.Itoa(int(busy))
	others := slices.DeleteFunc(srv.Others(), func(n directory.Number) bool { return d.Lacks(n, cmd.Number) })
	srv.Ask(others, cmd, [][]byte{nil, strconv.AppendInt(nil, int64(d.Self), 10), []byte(word)}, nil, func(Answers) {})
}

func busyHere(srv *Server, args [][]byte, w *reply.Writer) {
	if len(args) == 3 {
		if node, ok := num.ParseInt(args[1]); ok && node > 0 && node <= directory.MaxMembers {
			kind, _ := num.ParseInt(args[2])
			srv.Env.Running.Elsewhere(directory.Number(node), saga.ScriptKind(kind))
		}
	}
	w.OK()
}

// ran counts the commands that a script has called. They are not timed: each is held to have taken as long as others of
// its kind.
func ran(srv *Server, calls []saga.ScriptCall) {
	tracks := srv.Limits.Load().Slow.Tracks
	alike := uint64(0) // calls of one command in a row are counted at once
	for i := range calls {
		if calls[i].Error != nil {
			srv.Stats.Errors.Add(1)
			srv.Calls.countErrors(calls[i].Error)
		}
		if calls[i].Cmd == nil {
			continue
		}
		c := &srv.Calls.byID[calls[i].Cmd.ID]
		if calls[i].Rejected {
			c.rejected.Add(1)
			continue
		}
		if alike++; i+1 == len(calls) || calls[i+1].Cmd != calls[i].Cmd || calls[i+1].Rejected {
			c.note(c.average(), alike, tracks)
			c.calls.Add(alike)
			alike = 0
		}
		if calls[i].Args != nil {
			srv.Hub.Show(nil, calls[i].DB, calls[i].Args)
		}
		if calls[i].Failed {
			c.failed.Add(1)
		}
	}
}
