package info

import (
	"encoding/json"
	"math"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// hotkeysCommands implements the HOTKEYS command from Redis 8.6. It reuses the samples that the node collects for the
// console, so tracking adds no overhead.
var hotkeysCommands = []session.Command{
	{Spec: &hotkeysSpec},
	{Spec: &hotkeysGetSpec, Run: hotkeysGet, ForPeer: hotkeysGetForPeer},
	{Spec: &hotkeysHelpSpec, Run: hotkeysHelp},
	hotkeysCommand(&hotkeysResetSpec, hotkeysReset),
	hotkeysCommand(&hotkeysStartSpec, hotkeysStart),
	hotkeysCommand(&hotkeysStopSpec, hotkeysStop),
}

var hotkeysSpec = command.Spec{
	Name:       "hotkeys",
	Number:     500,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Tracks the keys that consume the most time",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&hotkeysGetSpec, &hotkeysHelpSpec, &hotkeysResetSpec, &hotkeysStartSpec, &hotkeysStopSpec,
	},
}

var hotkeysGetSpec = command.Spec{
	Name:       "get",
	Number:     501,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Returns the keys that have consumed the most time since HOTKEYS START",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript | command.NoMulti,
	NodeScoped: true,
	Tips:       []string{"nondeterministic_output"},
}

var hotkeysHelpSpec = command.Spec{
	Name:       "help",
	Number:     502,
	Group:      command.GroupServer,
	Since:      "8.6.1",
	Summary:    "Describes the HOTKEYS subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Loading | command.Stale,
}

var hotkeysResetSpec = command.Spec{
	Name:       "reset",
	Number:     503,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Discards the tracking results",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript | command.NoMulti,
	NodeScoped: true,
}

var hotkeysStartSpec = command.Spec{
	Name:       "start",
	Number:     504,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Starts tracking the keys that consume the most time",
	Complexity: "O(1)",
	Arity:      -2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript | command.NoMulti,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "count", Type: command.ArgInteger, Token: "METRICS"},
		{Name: "cpu", Type: command.ArgPureToken, Token: "CPU"},
		{Name: "k", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "seconds", Type: command.ArgInteger, Token: "DURATION", Optional: true},
	},
}

var hotkeysStopSpec = command.Spec{
	Name:       "stop",
	Number:     505,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Stops tracking and keeps the results",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript | command.NoMulti,
	NodeScoped: true,
}

var hotkeysHelpLines = []string{
	"START METRICS 1 CPU [COUNT <k>] [DURATION <seconds>]",
	"    Starts tracking the keys that consume the most time, on all nodes. One in 64 fast commands is sampled,",
	"    regardless of SAMPLE. The NET metric is not supported.",
	"GET",
	"    Returns the keys that have consumed the most time since START, with their times in microseconds.",
	"STOP",
	"    Stops tracking and keeps the results.",
	"RESET",
	"    Discards the tracking results.",
}

func hotkeysHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, hotkeysHelpLines) }

// hotkeysCommand returns a command that applies change to this node's tracking state. If that succeeds, the command
// applies the same change on all other nodes.
func hotkeysCommand(
	spec *command.Spec, change func(*stats.HotTracking, [][]byte) (*stats.HotTracking, reply.Error),
) session.Command {
	applyLocally := func(srv *session.Server, args [][]byte) (err reply.Error) {
		srv.Metrics.HotKeys.UpdateTracking(func(t *stats.HotTracking) *stats.HotTracking {
			t, err = change(t, args)
			return t
		})
		return err
	}
	return session.Command{
		Spec: spec,
		ForPeer: func(srv *session.Server, args [][]byte, w *reply.Writer) {
			w.BulkString(string(applyLocally(srv, args)))
		},
		Run: func(s *session.Session, r *session.LocalCall) {
			if err := applyLocally(s.Server, r.Args); err != "" {
				r.Out.Error(err)
				return
			}
			r.QueryPeers(s, func(r *session.LocalCall, replies session.PeerReplies) {
				if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
					r.Out.Error(
						handler.ErrUnresponsive(unresponsive, "the command was applied only on the other nodes"))
					return
				}
				r.Out.OK()
			})
		},
	}
}

// These are the default and maximum number of keys that HOTKEYS GET returns, as in Redis.
const defaultHotKeys, maxHotKeys = 10, 64

func hotkeysStart(t *stats.HotTracking, args [][]byte) (*stats.HotTracking, reply.Error) {
	now := time.Now()
	if t.Active(now) {
		return t, "ERR hotkey tracking session already in progress"
	}
	options, err := parseHotkeysMetrics(args[2:])
	if err != "" {
		return t, err
	}
	next := &stats.HotTracking{Began: now, Until: now.Add(math.MaxInt32 * time.Second), Count: defaultHotKeys}
	for ; len(options) > 0; options = options[2:] {
		if len(options) < 2 {
			return t, reply.ErrSyntax
		}
		n, ok := num.ParseInt(options[1])
		switch strings.ToLower(string(options[0])) {
		case "count":
			if next.Count = int(n); !ok || n < 1 || n > maxHotKeys {
				return t, "ERR COUNT must be between 1 and 64"
			}
		case "duration":
			if !ok || n < 0 || n > math.MaxInt32 {
				return t, "ERR DURATION must be a number of seconds, or 0 for no limit"
			} else if n > 0 {
				next.Until = now.Add(time.Duration(n) * time.Second)
			}
		case "sample": // validated but ignored, because the sampling ratio is fixed
			if !ok || n < 1 {
				return t, "ERR SAMPLE ratio must be positive"
			}
		case "slots":
			return t, "ERR SLOTS parameter cannot be used: keys of all slots are tracked"
		default:
			return t, reply.ErrSyntax
		}
	}
	return next, ""
}

// parseHotkeysMetrics parses the METRICS option and returns the remaining arguments. As in Redis, unsupported metrics
// are ignored if at least one requested metric is supported.
func parseHotkeysMetrics(args [][]byte) ([][]byte, reply.Error) {
	if len(args) < 2 || !handler.EqualFold(args[0], "metrics") {
		return nil, "ERR METRICS parameter is required"
	}
	n, ok := num.ParseInt(args[1])
	if !ok || n < 1 || n > int64(len(args)-2) {
		return nil, "ERR METRICS count does not match number of metric types provided"
	}
	for _, arg := range args[2 : 2+n] {
		if handler.EqualFold(arg, "cpu") {
			return args[2+n:], ""
		}
	}
	return nil, "ERR METRICS no valid metrics passed: this server tracks CPU"
}

func hotkeysStop(t *stats.HotTracking, _ [][]byte) (*stats.HotTracking, reply.Error) {
	if now := time.Now(); t.Active(now) {
		t.Until = now
	}
	return t, ""
}

func hotkeysReset(t *stats.HotTracking, _ [][]byte) (*stats.HotTracking, reply.Error) {
	if t.Active(time.Now()) {
		return t, "ERR hotkey tracking session in progress, stop tracking first"
	}
	return nil, ""
}

// hotKeyResult holds one node's tracking results. Seconds[i] is the time spent on the key Names[i], and All is the time
// spent on all keys. Names are byte slices so that JSON encoding preserves binary keys.
type hotKeyResult struct {
	Names   [][]byte
	Seconds []float64
	All     float64
}

func localHotKeys(srv *session.Server) (result hotKeyResult, tracking stats.HotTracking) {
	srv.Metrics.HotKeys.UpdateTracking(func(t *stats.HotTracking) *stats.HotTracking {
		if t == nil {
			return nil
		}
		tracking = stats.HotTracking{Began: t.Began, Until: t.Until, Count: t.Count}
		keys, totalSeconds := t.Keys()
		for _, k := range keys {
			result.Names, result.Seconds = append(result.Names, []byte(k.Name)), append(result.Seconds, k.Busy)
		}
		result.All = totalSeconds
		return t
	})
	return result, tracking
}

func hotkeysGetForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	result, _ := localHotKeys(srv)
	text, _ := json.Marshal(result) // cannot fail for bytes and finite numbers
	w.Bulk(text)
}

func hotkeysGet(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies session.PeerReplies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its hot keys are unavailable"))
			return
		}
		local, tracking := localHotKeys(s.Server)
		if tracking.Count == 0 { // tracking has not been started, or has been reset
			r.Out.Null()
			return
		}
		var keys []stats.HotKey
		totalSeconds := 0.0
		add := func(t *hotKeyResult) {
			for i := range min(len(t.Names), len(t.Seconds)) {
				keys = append(keys, stats.HotKey{Name: string(t.Names[i]), Busy: t.Seconds[i]})
			}
			totalSeconds += t.All
		}
		add(&local)
		replies.Each(func(_ topology.MemberNumber, v reply.Value) {
			var t hotKeyResult
			if json.Unmarshal(v.Bulk, &t) == nil {
				add(&t)
			}
		})
		keys = stats.SumKeys(keys, totalSeconds)
		writeHotKeys(r.Out, &tracking, keys[:min(len(keys), tracking.Count)], totalSeconds, s.Server.Clock)
	})
}

func writeHotKeys(w *reply.Writer, t *stats.HotTracking, keys []stats.HotKey, seconds float64, c *clock.Clock) {
	now := time.Now()
	fields := []struct {
		name  string
		value int64
	}{
		{"tracking-active", boolToInt(t.Active(now))}, {"sample-ratio", stats.FastSampleRatio},
		{"all-commands-all-slots-us", int64(seconds * 1e6)},
		{"collection-start-time-unix-ms", c.WallAt(t.Began).UnixMilli()},
		{"collection-duration-ms", min(now.Sub(t.Began), t.Until.Sub(t.Began)).Milliseconds()},
	}
	w.Array(1)
	w.Map(len(fields) + 2)
	for _, f := range fields {
		w.BulkString(f.name)
		w.Int(f.value)
	}
	w.BulkString("selected-slots")
	w.Array(0)
	w.BulkString("by-cpu-time-us")
	w.Array(2 * len(keys))
	for _, k := range keys {
		w.BulkString(k.Name)
		w.Int(int64(k.Busy * 1e6))
	}
}
