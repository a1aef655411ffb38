package scripting

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

var functionCommands = []session.Command{
	{Spec: &functionSpec},
	{Spec: &functionDumpSpec, Run: functionDump},
	{Spec: &functionHelpSpec, Run: functionHelp},
	{Spec: &functionKillSpec, Run: functionKill.run, ForPeer: functionKill.forPeer},
	{Spec: &functionListSpec, Run: functionList},
	{Spec: &functionLoadSpec, Run: functionLoad, ForPeer: functionVersionForPeer, AlsoInTx: true, Prepare: prepareLoad},
	{Spec: &functionRestoreSpec, Run: functionRestore, ForPeer: functionVersionForPeer, AlsoInTx: true,
		Prepare: prepareRestore},
	{Spec: &functionStatsSpec, Run: functionStats, ForPeer: functionStatsForPeer},
}

// luaEngine is the name of the only scripting engine.
const luaEngine = "LUA"

var functionHelpLines = []string{
	"LOAD [REPLACE] <code>",
	"    Loads a library on all nodes. Its first line must give its name: #!lua name=<library>",
	"DELETE <library>",
	"    Removes a library and its functions.",
	"LIST [LIBRARYNAME <pattern>] [WITHCODE]",
	"    Lists the libraries and their functions.",
	"STATS",
	"    Returns the longest-running function on any node, and the number of libraries and functions.",
	"KILL",
	"    Kills the functions that have exceeded busy-reply-threshold or, if there are none,",
	"    the longest-running function. A function that has written cannot be killed.",
	"FLUSH [ASYNC|SYNC]",
	"    Removes all libraries. ASYNC and SYNC are equivalent, because the flush is immediate.",
	"DUMP",
	"    Serializes all libraries for FUNCTION RESTORE on Troupe or Redis.",
	"RESTORE <payload> [FLUSH|APPEND|REPLACE]",
	"    Loads the libraries in a payload. FLUSH first removes all libraries, REPLACE overwrites those",
	"    with the same name, and APPEND (the default) fails on a name conflict.",
}

func functionHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, functionHelpLines) }

// VisibleFunctions returns the libraries that are visible to a call, including changes made earlier in its transaction.
func VisibleFunctions(s *session.Session, r *session.LocalCall) *script.Functions {
	if r.Tx != nil {
		return r.Tx.Functions()
	}
	return s.Server.Scripts.Functions()
}

func functionDump(s *session.Session, r *session.LocalCall) {
	r.Out.Bulk(rdb.LibrariesPayload(VisibleFunctions(s, r).Sources()))
}

func functionList(s *session.Session, r *session.LocalCall) {
	var withCode, hasPattern bool
	libraries := slices.Clone(VisibleFunctions(s, r).Libraries)
	for i := 2; i < len(r.Args); i++ {
		switch {
		case !withCode && handler.ArgIs(r, i, "withcode"):
			withCode = true
		case !hasPattern && handler.ArgIs(r, i, "libraryname"):
			if i++; i == len(r.Args) {
				r.Out.Error("ERR library name argument was not given")
				return
			}
			hasPattern = true
			if glob.TooComplex(r.Args[i]) {
				r.Out.Error(reply.ErrPatternTooComplex)
				return
			}
			libraries = slices.DeleteFunc(libraries, func(l *script.Library) bool {
				return !glob.Match(r.Args[i], []byte(l.Name), true)
			})
		default:
			r.Out.Error(reply.Error("ERR Unknown argument " + handler.OneLine(r.Args[i])))
			return
		}
	}
	r.Out.Array(len(libraries))
	for _, l := range libraries {
		writeLibrary(r.Out, l, withCode)
	}
}

func writeLibrary(w *reply.Writer, l *script.Library, withCode bool) {
	if withCode {
		w.Map(4)
	} else {
		w.Map(3)
	}
	handler.WriteStrings(w, "library_name", l.Name, "engine", luaEngine, "functions")
	w.Array(len(l.Functions))
	for _, f := range l.Functions {
		w.Map(3)
		handler.WriteStrings(w, "name", f.Name, "description")
		if f.Description == nil {
			w.Null()
		} else {
			w.BulkString(*f.Description)
		}
		w.BulkString("flags")
		flags := f.Flags.Names()
		w.Set(len(flags))
		for _, name := range flags {
			w.Simple(name)
		}
	}
	if withCode {
		handler.WriteStrings(w, "library_code", l.Code)
	}
}

// functionStats implements FUNCTION STATS. It reports the longest-running function among the nodes that respond.
func functionStats(s *session.Session, r *session.LocalCall) {
	if busy := s.Server.ScriptTracker.BusyWith(); busy == saga.EvalScript {
		r.Out.Error(busy.BusyError())
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		call, millis := s.Server.ScriptTracker.Function()
		for _, peerReply := range replies {
			if other, otherMillis := parseFunctionCall(peerReply.Reply); other != nil && otherMillis >= millis {
				call, millis = other, otherMillis
			}
		}
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" && call == nil {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "it may be running a function"))
			return
		}
		w, functions := r.Out, VisibleFunctions(s, r)
		w.Map(2)
		w.BulkString("running_script")
		if call == nil {
			w.Null()
		} else {
			w.Map(3)
			handler.WriteStrings(w, "name", call.Name, "command")
			w.Array(len(call.Args))
			for _, arg := range call.Args {
				w.Bulk(arg)
			}
			w.BulkString("duration_ms")
			w.Int(millis)
		}
		w.BulkString("engines")
		w.Map(1)
		w.BulkString(luaEngine)
		w.Map(2)
		w.BulkString("libraries_count")
		w.Int(int64(len(functions.Libraries)))
		w.BulkString("functions_count")
		w.Int(int64(functions.Len()))
	})
}

// functionStatsForPeer replies with this node's oldest running function call: its elapsed time in milliseconds, its
// name and its arguments. It replies with an empty array if no function is running.
func functionStatsForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	call, millis := srv.ScriptTracker.Function()
	if call == nil {
		w.Array(0)
		return
	}
	w.Array(2 + len(call.Args))
	w.Int(millis)
	w.BulkString(call.Name)
	for _, arg := range call.Args {
		w.Bulk(arg)
	}
}

func parseFunctionCall(response []byte) (call *saga.FunctionCall, millis int64) {
	if response == nil {
		return nil, 0
	}
	reply.Elements(response, func(v reply.Value) {
		switch {
		case v.Kind == ':':
			millis = v.Int
		case call == nil:
			call = &saga.FunctionCall{Name: string(v.Bulk)}
		default:
			call.Args = append(call.Args, v.Bulk)
		}
	})
	return call, millis
}
