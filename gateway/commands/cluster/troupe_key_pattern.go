package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/generic"
)

var troupeKeyPatternSpec = command.Spec{
	Name:       "key-pattern",
	Number:     731,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Lists, adds or removes the patterns that keep related keys on one shard",
	Complexity: "O(1) for LIST, and otherwise O(N), where N is the number of keys in all databases",
	Arity:      -3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "operation", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "list", Type: command.ArgPureToken, Token: "LIST"},
			{Name: "add", Type: command.ArgString, Token: "ADD"},
			{Name: "remove", Type: command.ArgString, Token: "REMOVE"},
		}},
	},
}

func troupeKeyPattern(s *session.Session, r *session.LocalCall) {
	add := engine.IsKeyword(r.Args[2], "ADD")
	switch {
	case len(r.Args) == 3 && engine.IsKeyword(r.Args[2], "LIST"):
		active := s.Server.Topology.Load().KeyPatterns().Active()
		r.Out.Array(len(active))
		for _, p := range active {
			r.Out.Bulk([]byte(p.String()))
		}
	case len(r.Args) == 4 && (add || engine.IsKeyword(r.Args[2], "REMOVE")):
		pattern := string(r.Args[3])
		if s.Server.Admission.Limits().Upstream.IsStandby() {
			r.Out.Error("ERR a standby has the key patterns of its source: change them there")
			return
		}
		runClusterChange(s, r, func(ctx context.Context, _ control.Cluster) error {
			// Each step has its own time limit, because searching a large cluster takes longer than ctx allows.
			return ChangeKeyPattern(context.WithoutCancel(ctx), s.Server, pattern, add)
		})
	default:
		r.Out.Error(reply.ErrSyntax)
	}
}

const (
	// patternSearchTimeout limits each of a change's two searches for matching keys.
	patternSearchTimeout = catalog.PatternChangeTimeout * time.Millisecond
	// patternPollInterval is how often a change checks whether a node has received a version of the key patterns.
	patternPollInterval = 5 * time.Millisecond
)

const (
	errPatternInterrupted reply.Error = "TRYAGAIN the key pattern was not changed, because the cluster's nodes, " +
		"shards or key patterns changed at the same time"
	errPatternTimeout reply.Error = "TRYAGAIN the key pattern was not changed, because the search for matching keys " +
		"did not finish in time: see `troupe cluster status`"
	errPatternNotDurable reply.Error = "TRYAGAIN the key pattern was not changed, because a node could not sync " +
		"its disk: see `troupe cluster status`"
)

// ChangeKeyPattern adds or removes a key pattern, as TROUPE KEY-PATTERN does.
func ChangeKeyPattern(ctx context.Context, srv *session.Server, pattern string, add bool) error {
	store := srv.Membership.Cluster()
	if store == nil {
		return control.ErrJoining
	}
	return (&patternChange{srv: srv, store: store, pattern: pattern, add: add}).run(ctx)
}

// patternChange adds or removes one key pattern. docs/internals/key-patterns.md describes the protocol.
type patternChange struct {
	srv     *session.Server
	store   control.Cluster
	pattern string
	add     bool
}

// run makes the change and waits until this node routes by it. It does nothing if the change has already been made.
func (c *patternChange) run(ctx context.Context) error {
	before := c.srv.Topology.Load().KeyPatterns()
	changing, err := before.Begin(c.pattern)
	switch {
	case errors.Is(err, topology.ErrKeyPatternChanging):
		return reply.Error("TRYAGAIN " + err.Error())
	case !c.add && !before.Has(c.pattern):
		return fmt.Errorf("no such key pattern: %.40q", c.pattern)
	case err != nil || c.add && before.Has(c.pattern):
		return err
	}
	// The first search proves nothing, but it keeps a mistaken command from blocking keys that are in use.
	if err := c.search(ctx, before); err != nil {
		return err
	}
	if err := c.advance(ctx, changing, 0); err != nil {
		return err
	}
	layout := c.srv.Topology.Load().LayoutVersion()
	if err = c.search(ctx, changing); err == nil {
		err = c.awaitDurable(ctx)
	}
	if err == nil {
		err = c.advance(ctx, changing.Commit(), layout)
	}
	if err != nil {
		// The catalog refuses the abort if the commit came first. If the abort is lost, the leader repeats it.
		_ = c.advance(ctx, changing.Abort(), 0)
	}
	return err
}

// awaitDurable waits until no power failure can undo the writes that have removed the matching keys. The patterns are
// not rolled back with the data, so a key that came back would be discarded, even if it had only been renamed.
func (c *patternChange) awaitDurable(ctx context.Context) error {
	if c.store.FlushDisks(ctx) != nil {
		return errPatternNotDurable
	}
	return nil
}

// advance installs the next version of the key patterns in the catalog, and waits until this node has it.
func (c *patternChange) advance(ctx context.Context, next *topology.KeyPatterns, layout uint64) error {
	ctx, cancel := context.WithTimeout(ctx, handler.CatalogTimeout)
	defer cancel()
	advanced, err := c.store.AdvanceKeyPatterns(ctx, next, layout)
	if err == nil && !advanced {
		return errPatternInterrupted
	}
	for err == nil && c.srv.Topology.Load().KeyPatterns().Version() < next.Version() {
		err = pause(ctx)
	}
	return err
}

// search returns an error unless all slots are free of matching keys at a time when their shards have the given
// version of the key patterns.
func (c *patternChange) search(ctx context.Context, patterns *topology.KeyPatterns) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patternSearchTimeout, errPatternTimeout)
	defer cancel()
	pattern, wanted := []byte(c.pattern), strconv.AppendUint(nil, patterns.Version(), 10)
	for from := int64(0); from < slot.Count; {
		v, err := c.srv.CallProgram(ctx, findMatchSpec.Name, num.AppendInt(nil, from), pattern, wanted)
		switch {
		case err != nil:
			return err
		case c.srv.Topology.Load().KeyPatterns().Version() != patterns.Version():
			return errPatternInterrupted
		case v.Null(): // The shard's node has not received this version yet.
			if err := pause(ctx); err != nil {
				return err
			}
		case v.Bulk != nil:
			return c.matchError(v.Bulk)
		default:
			from = v.Int
		}
	}
	return nil
}

// matchError returns the error for a key that prevents the change.
func (c *patternChange) matchError(key []byte) error {
	remedy := "`troupe cluster key-pattern remove %s --rename-keys`"
	if c.add {
		remedy = "`troupe cluster key-pattern add %s --rename-keys`"
	}
	return fmt.Errorf("key %.100q matches %s, and a key pattern can change only while no key matches it. Stop the "+
		"clients that use these keys, and run "+remedy, key, c.pattern, suggest.Quote(c.pattern))
}

// pause waits for patternPollInterval, or until ctx is done.
func pause(ctx context.Context) error {
	select {
	case <-time.After(patternPollInterval):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// findMatchSpec describes ~findmatchinslots <slot> <pattern> <version>, which runs generic.FindMatchName on the slot's
// shard. That step locks all keys of the shard, so it waits for every transaction that could still create a key.
var findMatchSpec = command.Spec{
	Name: "~findmatchinslots", Number: 732, Group: command.GroupCluster, Arity: 4,
	Flags: command.Write | command.Internal, Route: command.RouteSaga,
}

func findMatch(t *saga.Tx) {
	from, _ := num.ParseInt(t.Args[1])
	t.DoAndReply(slotStep(t, generic.FindMatchName, uint16(from), t.Args...))
}
