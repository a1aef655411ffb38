package debug

import (
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/commands/scripting"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/quicklist"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var debugSpec = command.Spec{
	Name:       "debug",
	Number:     72,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Provides debugging tools for server developers",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale | command.Debugging,
	Route:      command.RouteLocal,
	SysCmd:     true,
}

// These are the names of the saga programs that DEBUG uses.
const (
	debugDigestName = "~debugdigest"
	debugObjectName = "~debugobject"
)

const (
	errProtocolType reply.Error = "ERR Wrong protocol type name. Please use one of the following: " +
		"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false"
	errThreshold  reply.Error = "ERR argument must be a memory value bigger than 1 and smaller than 4gb"
	errReload     reply.Error = "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options."
	errNeedsResp3 reply.Error = "ERR RESP2 is not supported by this command"
)

var debugHelpLines = []string{
	"DIGEST-VALUE <key> [<key> ...]",
	"    Returns a digest of the value of each key.",
	"ERROR <message>",
	"    Replies with the given error.",
	"LOG <message>",
	"    Writes the message to the node's log.",
	"LOADAOF",
	"    Same as RELOAD.",
	"OBJECT <key>",
	"    Returns the address, encoding and size of the key's value.",
	"PAUSE-CRON <0|1>",
	"    Pauses or resumes idle client checks and active key expiry.",
	"PROTOCOL <type>",
	"    Returns a sample value of the given type: string, integer, double, bignum, null, array, set, map,",
	"    attrib, push, verbatim, true, false.",
	"QUICKLIST-PACKED-THRESHOLD <size>",
	"    Sets the size at which a list element is stored in a separate node. With 0, only elements",
	"    that exceed the normal node size are stored separately.",
	"RELOAD [MERGE] [NOFLUSH] [NOSAVE]",
	"    Encodes all keys in RDB format in memory and loads them again.",
	"SET-ACTIVE-EXPIRE <0|1>",
	"    Enables or disables the background removal of expired keys.",
	"SET-DISABLE-DENY-SCRIPTS <0|1>",
	"    Sets whether scripts may call DEBUG.",
	"SLEEP <seconds>",
	"    Pauses this connection. In a transaction, it also blocks the transaction's keys and its event loop.",
}

func debug(s *session.Session, r *session.LocalCall) {
	n := len(r.Args)
	switch {
	case n == 2 && handler.ArgIs(r, 1, "help"):
		handler.WriteHelp(r, debugHelpLines)
	case n == 3 && handler.ArgIs(r, 1, "sleep"):
		debugSleep(s, r)
	case n == 3 && handler.ArgIs(r, 1, "object"):
		handler.RunProgram(s, r, debugObjectName)
	case n > 2 && handler.ArgIs(r, 1, "digest-value"):
		handler.RunProgram(s, r, debugDigestName)
	case n == 3 && handler.ArgIs(r, 1, "error"):
		r.Out.Error(reply.Error(handler.OneLine(r.Args[2])))
	case n == 3 && isDebugToggle(r.Args[1]), n == 2 && handler.ArgIs(r, 1, "loadaof"):
		debugAllNodes(s, r)
	case n == 3 && handler.ArgIs(r, 1, packedThresholdName):
		if _, ok := parseThreshold(r.Args[2]); !ok {
			r.Out.Error(errThreshold)
			return
		}
		debugAllNodes(s, r)
	case handler.ArgIs(r, 1, "reload"):
		debugReload(s, r)
	case n == 3 && handler.ArgIs(r, 1, "log"):
		slog.Warn("DEBUG LOG", "message", string(r.Args[2][:min(len(r.Args[2]), maxDebugLog)]))
		r.Out.OK()
	case n == 3 && handler.ArgIs(r, 1, "protocol"):
		debugProtocol(r.Out, string(r.Args[2]))
	default:
		r.Out.Error(handler.ErrBadSubcommand("DEBUG", r.Args[1]))
	}
}

// packedThresholdName is the DEBUG subcommand that sets the size at which a list element gets its own quicklist node.
const packedThresholdName = "quicklist-packed-threshold"

func parseThreshold(arg []byte) (n uint32, ok bool) {
	const limit = 1<<32 - 1<<20
	size, ok := config.ParseMemory(string(arg))
	return uint32(size), ok && size <= limit
}

// isDebugToggle reports whether arg is a DEBUG subcommand that turns a feature on or off on all nodes.
func isDebugToggle(arg []byte) bool {
	return handler.EqualFold(arg, "set-active-expire") || handler.EqualFold(arg, "pause-cron") ||
		handler.EqualFold(arg, "set-disable-deny-scripts")
}

func debugReload(s *session.Session, r *session.LocalCall) {
	var merge, noFlush bool
	for i := 2; i < len(r.Args); i++ {
		switch {
		case handler.ArgIs(r, i, "merge"):
			merge = true
		case handler.ArgIs(r, i, "noflush"):
			noFlush = true
		case !handler.ArgIs(r, i, "nosave"):
			r.Out.Error(errReload)
			return
		}
	}
	if noFlush && !merge && scripting.VisibleFunctions(s, r).Len() > 0 {
		r.Out.Error("ERR Error trying to load the RDB dump: its function libraries already exist, and MERGE was not " +
			"specified")
		return
	}
	debugAllNodes(s, r)
}

// debugIsClusterWide reports whether a DEBUG subcommand must run on all nodes, because it affects how keys or scripts
// are handled.
func debugIsClusterWide(args [][]byte) bool {
	return len(args) == 3 && (isDebugToggle(args[1]) || handler.EqualFold(args[1], packedThresholdName)) ||
		len(args) > 1 && (handler.EqualFold(args[1], "reload") || handler.EqualFold(args[1], "loadaof"))
}

func debugAllNodes(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		debugLocalNode(s.Server, r.Args)
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "the command may not have been applied there"))
			return
		}
		r.Out.OK()
	})
}

// debugForPeer runs a cluster-wide DEBUG subcommand on behalf of a peer. See debugIsClusterWide.
func debugForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	debugLocalNode(srv, args)
	w.OK()
}

// debugLocalNode applies a cluster-wide DEBUG subcommand to this node. See debugIsClusterWide.
func debugLocalNode(srv *session.Server, args [][]byte) {
	if handler.EqualFold(args[1], "set-active-expire") {
		srv.Shards.SetActiveExpiry(leadingInt(args[2]) != 0)
		return
	}
	if handler.EqualFold(args[1], "set-disable-deny-scripts") {
		srv.AllowDebugInScripts(leadingInt(args[2]) != 0)
		return
	}
	if handler.EqualFold(args[1], "pause-cron") {
		paused := leadingInt(args[2]) != 0
		srv.PauseReaping(paused)
		srv.Shards.SetActiveExpiry(!paused)
		return
	}
	if handler.EqualFold(args[1], packedThresholdName) {
		n, _ := parseThreshold(args[2])
		quicklist.SetPlainThreshold(n)
		return
	}
	// The remaining subcommands are RELOAD and LOADAOF.
	for i, h := range srv.Shards.Local() {
		h.Reload(func(ks *keyspace.Keyspace) *keyspace.Keyspace {
			slots := srv.Topology.Load().WithKeyPatterns(ks.KeyPatterns())
			_, have, _ := ks.Params()
			if _, want := slots.Range(i); have != want { // The shard is about to apply a split.
				return nil
			}
			reloaded, err := dump.RoundTrip(ks, i, slots, srv.Shards.Config(), srv.Clock.Now())
			if err != nil {
				slog.Error("DEBUG RELOAD round trip failed; shard left unchanged", "shard", i, "error", err)
				srv.Stats.RecordPanic(err)
			}
			return reloaded
		})
	}
}

// leadingInt parses the leading digits of arg, like atoi in C.
func leadingInt(arg []byte) (n int) {
	for _, b := range arg {
		if b < '0' || b > '9' || n > math.MaxInt32 {
			break
		}
		n = n*10 + int(b-'0')
	}
	return n
}

// maxSleep caps DEBUG SLEEP so that the duration cannot overflow.
const maxSleep = 24 * time.Hour

// debugSleep implements DEBUG SLEEP. It normally pauses only the calling client. Inside a transaction, which must run
// atomically, it blocks the whole event loop. As in Redis, a non-numeric argument counts as 0.
func debugSleep(s *session.Session, r *session.LocalCall) {
	secs, err := strconv.ParseFloat(string(r.Args[2]), 64)
	if err != nil || !(secs > 0) {
		r.Out.OK()
		return
	}
	duration := time.Duration(min(secs, maxSleep.Seconds()) * float64(time.Second))
	if r.Tx != nil {
		time.Sleep(duration)
		r.Out.OK()
		return
	}
	respond := s.ReplyLater()
	time.AfterFunc(duration, func() { respond((*reply.Writer).OK) })
}

// debugProtocol replies with a sample value of the named type, for testing clients.
func debugProtocol(w *reply.Writer, name string) {
	switch name {
	case "string":
		w.BulkString("Hello World")
	case "integer":
		w.Int(12345)
	case "double":
		w.Double(3.141)
	case "bignum":
		w.BigNumber("1234567999999999999999999999999999999")
	case "null":
		w.Null()
	case "verbatim":
		w.Verbatim("txt", []byte("This is a verbatim\nstring"))
	case "true", "false":
		w.Bool(name == "true")
	default:
		debugAggregate(w, name)
	}
}

func debugAggregate(w *reply.Writer, name string) {
	switch {
	case name == "array":
		w.Array(3)
		writeThreeInts(w)
	case name == "set":
		w.Set(3)
		writeThreeInts(w)
	case name == "map":
		w.Map(3)
		for i := range 3 {
			w.Int(int64(i))
			w.Bool(i == 1)
		}
	case name == "attrib":
		if w.Resp3() {
			w.Raw([]byte("|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n"))
		}
		w.BulkString("Some real reply following the attribute")
	case name == "push" && !w.Resp3():
		w.Error(errNeedsResp3)
	case name == "push":
		w.Push(2)
		w.BulkString("server-cpu-usage")
		w.Int(42)
		w.BulkString("Some real reply following the push reply")
	default:
		w.Error(errProtocolType)
	}
}

func writeThreeInts(w *reply.Writer) {
	for i := range 3 {
		w.Int(int64(i))
	}
}

// The internal command ~debugobject <key> implements DEBUG OBJECT.
var debugObjectSpec = command.Spec{
	Name: debugObjectName, Number: 269, Group: command.GroupServer, Arity: 2,
	Flags: command.Internal, Keys: command.Key1(command.RO), Route: command.RouteSaga,
}

func debugObject(t *saga.Tx) {
	var v []reply.Value
	reply.Elements(t.DoOne(t.Find(admin.DescribeName), nil, t.Args[1]), func(e reply.Value) { v = append(v, e) })
	switch {
	case len(v) == 0:
		t.Out.Error(reply.ErrNoSuchKey)
		return
	case len(v) < 5:
		t.Out.Error(saga.ErrUnsupported)
		return
	}
	t.Out.Simple(fmt.Sprintf("Value at:%#x refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		v[0].Int, v[4].Bulk, v[1].Int, v[2].Int, v[3].Int))
}

// maxDebugLog is the length in bytes at which DEBUG LOG truncates its message.
const maxDebugLog = 1024
