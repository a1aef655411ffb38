package info

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// These are the default and the limits of the options of HOTKEYS START, as in Redis.
const (
	defaultHotKeys    = 10
	maxHotKeys        = 64
	maxTrackedSeconds = 1_000_000
)

const errTracking reply.Error = "ERR hotkey tracking session already in progress"

func hotkeysStart(s *session.Session, r *session.LocalCall) {
	var topo *topology.Topology
	if s.Port.ClusterMode {
		topo = s.Server.Topology.Load()
	}
	tracker := &s.Server.Metrics.HotTracker
	switch options, err := parseHotOptions(r.Args[2:], topo); {
	case err != "" && !tracker.Active():
		r.Out.Error(err)
	case err != "" || !tracker.Start(options):
		r.Out.Error(errTracking)
	default:
		repeatOnPeers(s, r, replyOK)
	}
}

// hotkeysStartForPeer replaces any period in progress, because the results of all nodes must cover the same one.
func hotkeysStartForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	options, err := parseHotOptions(args[2:], nil)
	if err != "" {
		w.Error(err)
		return
	}
	srv.Metrics.HotTracker.Stop()
	w.Int(boolToInt(srv.Metrics.HotTracker.Start(options)))
}

// parseHotOptions parses the arguments after START. topo is nil unless the command applies to one node's slots.
func parseHotOptions(args [][]byte, topo *topology.Topology) (o stats.HotOptions, err reply.Error) {
	o = stats.HotOptions{Count: defaultHotKeys, SampleRatio: 1}
	if topo != nil {
		o.KeyPatterns = topo.KeyPatterns()
	}
	for args, err = parseHotMetrics(&o, args); err == "" && len(args) > 0; {
		switch {
		case len(args) < 2:
			err = reply.ErrSyntax
		case handler.EqualFold(args[0], "slots"):
			args, err = parseHotSlots(&o, args[1:], topo)
		default:
			args, err = args[2:], parseHotNumber(&o, args[0], args[1])
		}
	}
	return o, err
}

// parseInRange parses an integer in [1, limit].
func parseInRange(arg []byte, limit int64) (n int64, ok bool) {
	n, ok = num.ParseInt(arg)
	return n, ok && n >= 1 && n <= limit
}

// parseHotMetrics parses the METRICS option and returns the remaining arguments. As in Redis, an unknown metric is
// ignored if there is a known one.
func parseHotMetrics(o *stats.HotOptions, args [][]byte) ([][]byte, reply.Error) {
	if len(args) < 2 || !handler.EqualFold(args[0], "metrics") {
		return nil, "ERR METRICS parameter is required"
	}
	metrics := map[string]*bool{"CPU": &o.CPU, "NET": &o.Net}
	n, ok := parseInRange(args[1], int64(len(metrics)))
	if !ok {
		return nil, "ERR METRICS count must be > 0 and <= 2"
	}
	if n > int64(len(args)-2) {
		return nil, "ERR METRICS count does not match number of metric types provided"
	}
	for _, arg := range args[2 : 2+n] {
		name := strings.ToUpper(string(arg))
		if wanted := metrics[name]; wanted != nil && *wanted {
			return nil, reply.Error("ERR METRICS " + name + " defined more than once!")
		} else if wanted != nil {
			*wanted = true
		}
	}
	if !o.CPU && !o.Net {
		return nil, "ERR METRICS no valid metrics passed. Supported: CPU|NET"
	}
	return args[2+n:], ""
}

// parseHotNumber parses one of the options that take a single number.
func parseHotNumber(o *stats.HotOptions, name, value []byte) reply.Error {
	n, ok := parseInRange(value, math.MaxInt32)
	switch strings.ToLower(string(name)) {
	case "count":
		o.Count = int(n)
		if !ok || n > maxHotKeys {
			return "ERR COUNT must be between 1 and 64"
		}
	case "duration":
		o.Duration = time.Duration(n) * time.Second
		if !ok || n > maxTrackedSeconds {
			return "ERR DURATION must be between 1 and 1000000"
		}
	case "sample":
		o.SampleRatio = n
		if !ok {
			return "ERR SAMPLE ratio must be positive"
		}
	default:
		return reply.ErrSyntax
	}
	return ""
}

// parseHotSlots parses the count and the slots after SLOTS, and returns the remaining arguments.
func parseHotSlots(o *stats.HotOptions, args [][]byte, topo *topology.Topology) ([][]byte, reply.Error) {
	n, ok := parseInRange(args[0], slot.Count)
	switch {
	case topo == nil:
		return nil, "ERR SLOTS parameter cannot be used in non-cluster mode"
	case o.Slots != nil:
		return nil, "ERR SLOTS parameter already specified"
	case !ok:
		return nil, "ERR SLOTS count must be between 1 and 16384"
	case n >= int64(len(args)):
		return nil, "ERR not enough slot numbers provided"
	}
	var seen [slot.Count]bool
	for _, arg := range args[1 : 1+n] {
		switch s, ok := num.ParseInt(arg); {
		case !ok || s < 0 || s >= slot.Count:
			return nil, "ERR Invalid or out of range slot"
		case !servesSlot(topo, uint16(s)):
			return nil, reply.Error(fmt.Sprintf("ERR slot %d not handled by this node", s))
		case seen[s]:
			return nil, "ERR duplicate slot number"
		default:
			seen[s], o.Slots = true, append(o.Slots, uint16(s))
		}
	}
	slices.Sort(o.Slots)
	return args[1+n:], ""
}

func servesSlot(topo *topology.Topology, s uint16) bool { return topo.IsLocal(topo.Slots.Shard(s)) }
