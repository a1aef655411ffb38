package tracking

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands returns the CLIENT subcommands for client-side caching.
func Commands(t *Tracker) []session.Command {
	return []session.Command{
		{Spec: &CachingSpec, Run: clientCaching},
		{Spec: &GetredirSpec, Run: clientGetredir},
		{Spec: &TrackingSpec, Run: t.clientTracking, ForPeer: redirectExistsForPeer},
		{Spec: &TrackingInfoSpec, Run: clientTrackingInfo},
	}
}

// TrackingSpec describes CLIENT TRACKING.
var TrackingSpec = command.Spec{
	Name:       "tracking",
	Number:     410,
	Group:      command.GroupConnection,
	Since:      "6.0.0",
	Summary:    "Turns invalidation messages for client-side caching on or off",
	Complexity: "O(1); some options are O(N), where N is the number of prefixes",
	Arity:      -3,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "status", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "on", Type: command.ArgPureToken, Token: "ON"},
			{Name: "off", Type: command.ArgPureToken, Token: "OFF"},
		}},
		{Name: "client-id", Type: command.ArgInteger, Token: "REDIRECT", Optional: true},
		{Name: "prefix", Type: command.ArgString, Token: "PREFIX", Optional: true, Multiple: true, MultipleToken: true},
		{Name: "bcast", Type: command.ArgPureToken, Token: "BCAST", Optional: true},
		{Name: "optin", Type: command.ArgPureToken, Token: "OPTIN", Optional: true},
		{Name: "optout", Type: command.ArgPureToken, Token: "OPTOUT", Optional: true},
		{Name: "noloop", Type: command.ArgPureToken, Token: "NOLOOP", Optional: true},
	},
}

// CachingSpec describes CLIENT CACHING.
var CachingSpec = command.Spec{
	Name:       "caching",
	Number:     407,
	Group:      command.GroupConnection,
	Since:      "6.0.0",
	Summary:    "Sets whether the keys read by the next command are tracked",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "mode", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "yes", Type: command.ArgPureToken, Token: "YES"},
			{Name: "no", Type: command.ArgPureToken, Token: "NO"},
		}},
	},
}

// GetredirSpec describes CLIENT GETREDIR.
var GetredirSpec = command.Spec{
	Name:       "getredir",
	Number:     408,
	Group:      command.GroupConnection,
	Since:      "6.0.0",
	Summary:    "Returns the ID of the client that receives this connection's invalidations",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

// TrackingInfoSpec describes CLIENT TRACKINGINFO.
var TrackingInfoSpec = command.Spec{
	Name:       "trackinginfo",
	Number:     409,
	Group:      command.GroupConnection,
	Since:      "6.2.0",
	Summary:    "Returns the tracking options of this connection",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

// These errors use Redis's wording.
const (
	errMultipleRedirects reply.Error = "ERR A client can only redirect to a single other client"
	errNoClient          reply.Error = "ERR The client ID you want redirect to does not exist"
	errPrefixNeedsBcast  reply.Error = "ERR PREFIX option requires BCAST mode to be enabled"
	errSwitchBcast       reply.Error = "ERR You can't switch BCAST mode on/off before disabling tracking for this " +
		"client, " +
		"and then re-enabling it with a different mode."
	errBcastOpt       reply.Error = "ERR OPTIN and OPTOUT are not compatible with BCAST"
	errOptInAndOptOut reply.Error = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	errSwitchOpt      reply.Error = "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this " +
		"client, " +
		"and then re-enabling it with a different mode."
	errCaching reply.Error = "ERR CLIENT CACHING can be called only when the client is in tracking mode with " +
		"OPTIN or OPTOUT mode enabled"
	errCachingYes reply.Error = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
	errCachingNo  reply.Error = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."
)

func (t *Tracker) clientTracking(s *session.Session, r *session.LocalCall) {
	mode := &session.Tracking{Broken: &atomic.Bool{}}
	if err := parseOptions(r.Args[3:], mode); err != "" {
		r.Out.Error(err)
		return
	}
	if target := mode.Redirect; target != 0 && r.Tx == nil && nodeOf(target) != s.Server.Topology.Load().Self {
		r.QueryNodes(s,
			slices.DeleteFunc(s.Server.Peers(), func(n topology.MemberNumber) bool { return n != nodeOf(target) }),
			r.Args,
			func(r *session.LocalCall, replies peer.Replies) {
				if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
					r.Out.Error(reply.Error("CLUSTERDOWN no response from " + unresponsive +
						": the redirect target could not be checked"))
					return
				}
				t.applyTracking(s, r, mode, replies.Sum() > 0)
			})
		return
	}
	t.applyTracking(s, r, mode, r.Tx != nil && nodeOf(mode.Redirect) != s.Server.Topology.Load().Self)
}

// redirectExistsForPeer replies with 1 if the command's redirect target is connected to this node, and with 0
// otherwise.
func redirectExistsForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	var mode session.Tracking
	if len(args) > 3 && parseOptions(args[3:], &mode) == "" && srv.Clients.Find(mode.Redirect) != nil {
		w.Int(1)
		return
	}
	w.Int(0)
}

// parseOptions parses the options of CLIENT TRACKING into mode.
func parseOptions(args [][]byte, mode *session.Tracking) reply.Error {
	for i := 0; i < len(args); i++ {
		hasValue := i+1 < len(args)
		switch arg := args[i]; {
		case engine.IsKeyword(arg, "REDIRECT") && hasValue:
			if i++; mode.Redirect != 0 {
				return errMultipleRedirects
			}
			id, ok := num.ParseInt(args[i])
			if !ok {
				return reply.ErrNotInteger
			}
			mode.Redirect = uint64(id)
			if id <= 0 {
				return errNoClient
			}
		case engine.IsKeyword(arg, "BCAST"):
			mode.Broadcast = true
		case engine.IsKeyword(arg, "OPTIN"):
			mode.OptIn = true
		case engine.IsKeyword(arg, "OPTOUT"):
			mode.OptOut = true
		case engine.IsKeyword(arg, "NOLOOP"):
			mode.NoLoop = true
		case engine.IsKeyword(arg, "PREFIX") && hasValue:
			i++
			mode.Prefixes = append(mode.Prefixes, string(args[i]))
		default:
			return reply.ErrSyntax
		}
	}
	return ""
}

// applyTracking validates and applies CLIENT TRACKING. targetOnPeer is true if the redirect target is on another node
// and is known or assumed to exist.
func (t *Tracker) applyTracking(s *session.Session, r *session.LocalCall, mode *session.Tracking, targetOnPeer bool) {
	on := engine.IsKeyword(r.Args[2], "ON")
	switch {
	case mode.Redirect != 0 && !targetOnPeer && s.Server.Clients.Find(mode.Redirect) == nil:
		r.Out.Error(errNoClient)
		return
	case on:
		if err := validateMode(s.Tracking, mode); err != "" {
			r.Out.Error(err)
			return
		}
	case !engine.IsKeyword(r.Args[2], "OFF"):
		r.Out.Error(reply.ErrSyntax)
		return
	}
	prev := s.Tracking
	if !on {
		s.Caching = false
		if prev != nil {
			t.RemoveSession(s)
		}
		r.Out.OK()
		return
	}
	if mode.Broadcast && len(mode.Prefixes) == 0 {
		mode.Prefixes = []string{""}
	}
	if prev != nil {
		mode.Prefixes = append(mode.Prefixes, prev.Prefixes...)
	}
	slices.Sort(mode.Prefixes)
	mode.Prefixes = slices.Compact(mode.Prefixes)
	t.setMode(s, mode)
	switch {
	case !mode.Broadcast:
		r.Out.OK()
		return
	case r.Tx != nil: // A transaction cannot wait, but its reply can.
		s.Conn.Cork()
		t.updateTrackAll(func() { t.awaitPeers(s.Conn.Uncork) })
		r.Out.OK()
		return
	}
	r.Async(s, func(done func(any)) {
		t.updateTrackAll(func() { t.awaitPeers(func() { done(nil) }) })
	}, func(r *session.LocalCall, _ any) { r.Out.OK() })
}

// maxPrefixes limits the number of prefixes per client, because every pair of them is checked for overlap.
const maxPrefixes = 4096

const errTooManyPrefixes reply.Error = "ERR too many prefixes for a single client"

// maxPrefixBytes limits the total length of a client's prefixes, because every changed key is compared with them.
const maxPrefixBytes = 256 << 10

const errPrefixesTooLong reply.Error = "ERR the prefixes of a single client exceed 256 KiB"

func prefixBytes(mode *session.Tracking) (n int) {
	if mode != nil {
		for _, p := range mode.Prefixes {
			n += len(p)
		}
	}
	return n
}

// validateMode returns an error if a client cannot switch from prev to mode, and "" otherwise. prev is nil if tracking
// is off.
func validateMode(prev, mode *session.Tracking) reply.Error {
	switch {
	case !mode.Broadcast && len(mode.Prefixes) > 0:
		return errPrefixNeedsBcast
	case len(mode.Prefixes) > maxPrefixes || prev != nil && len(prev.Prefixes)+len(mode.Prefixes) > maxPrefixes:
		return errTooManyPrefixes
	case prefixBytes(prev)+prefixBytes(mode) > maxPrefixBytes:
		return errPrefixesTooLong
	case prev != nil && prev.Broadcast != mode.Broadcast:
		return errSwitchBcast
	case mode.Broadcast && (mode.OptIn || mode.OptOut):
		return errBcastOpt
	case mode.OptIn && mode.OptOut:
		return errOptInAndOptOut
	case prev != nil && (mode.OptIn && prev.OptOut || mode.OptOut && prev.OptIn):
		return errSwitchOpt
	}
	if prev != nil {
		for _, p := range mode.Prefixes {
			if other, ok := prev.Overlap(p); ok {
				return errPrefixOverlap(p, "an existing", other)
			}
		}
	}
	for i, p := range mode.Prefixes {
		if other, ok := (&session.Tracking{Prefixes: mode.Prefixes[i+1:]}).Overlap(p); ok {
			return errPrefixOverlap(p, "another provided", other)
		}
	}
	return ""
}

func errPrefixOverlap(prefix, qualifier, other string) reply.Error {
	text := "ERR Prefix '" + prefix + "' overlaps with " + qualifier + " prefix '" + other +
		"'. Prefixes for a single client must not overlap."
	return reply.Error(strings.NewReplacer("\r", " ", "\n", " ").Replace(text))
}

func clientCaching(s *session.Session, r *session.LocalCall) {
	t := s.Tracking
	yes := engine.IsKeyword(r.Args[2], "YES")
	switch {
	case t == nil:
		r.Out.Error(errCaching)
	case yes && !t.OptIn:
		r.Out.Error(errCachingYes)
	case !yes && !engine.IsKeyword(r.Args[2], "NO"):
		r.Out.Error(reply.ErrSyntax)
	case !yes && !t.OptOut:
		r.Out.Error(errCachingNo)
	default:
		s.Caching = true
		r.Out.OK()
	}
}

func clientGetredir(s *session.Session, r *session.LocalCall) { r.Out.Int(RedirectID(s.Tracking)) }

// RedirectID returns the ID of the client that receives the invalidations for t. It returns 0 if they are not
// redirected, and -1 if tracking is off.
func RedirectID(t *session.Tracking) int64 {
	if t == nil {
		return -1
	}
	return int64(t.Redirect)
}

func clientTrackingInfo(s *session.Session, r *session.LocalCall) {
	t := s.Tracking
	flags := []string{"off"}
	if t != nil {
		flags[0] = "on"
		for _, f := range []struct {
			holds bool
			name  string
		}{
			{t.Broadcast, "bcast"}, {t.OptIn, "optin"}, {t.OptIn && s.Caching, "caching-yes"},
			{t.OptOut, "optout"}, {t.OptOut && s.Caching, "caching-no"}, {t.NoLoop, "noloop"},
			{t.Broken.Load(), "broken_redirect"},
		} {
			if f.holds {
				flags = append(flags, f.name)
			}
		}
	}
	r.Out.Map(3)
	r.Out.BulkString("flags")
	r.Out.Set(len(flags))
	for _, f := range flags {
		r.Out.BulkString(f)
	}
	r.Out.BulkString("redirect")
	r.Out.Int(RedirectID(t))
	r.Out.BulkString("prefixes")
	if t == nil {
		r.Out.Array(0)
		return
	}
	r.Out.Array(len(t.Prefixes))
	for _, p := range t.Prefixes {
		r.Out.BulkString(p)
	}
}
