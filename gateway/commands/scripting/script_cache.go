package scripting

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// The script cache is cluster-wide: a script that any node has cached can be run on every node. SCRIPT LOAD and SCRIPT
// FLUSH contact all nodes before they reply. If there is a catalog, both commands also update the scripts that it
// stores, so that nodes that join later receive them.

// scriptStoreTimeout is how long SCRIPT LOAD waits for the catalog. After a timeout, the script is still sent to all
// current nodes.
const scriptStoreTimeout = 3 * time.Second

func scriptExists(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		found := make([]bool, len(r.Args)-2)
		for i, sha := range r.Args[2:] {
			found[i] = s.Server.HasScript(sha)
		}
		for _, peerReply := range replies {
			i := 0
			if peerReply.Reply != nil {
				reply.Elements(peerReply.Reply, func(v reply.Value) {
					found[i] = found[i] || v.Int != 0
					i++
				})
			}
		}
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" && slices.Contains(found, false) {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its script cache could not be checked"))
			return
		}
		writeBoolsAsInts(r.Out, found)
	})
}

func scriptExistsForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	found := make([]bool, len(args)-2)
	for i, sha := range args[2:] {
		_, _, found[i] = srv.Scripts.Script(sha)
	}
	writeBoolsAsInts(w, found)
}

func writeBoolsAsInts(w *reply.Writer, flags []bool) {
	w.Array(len(flags))
	for _, on := range flags {
		if on {
			w.Int(1)
		} else {
			w.Int(0)
		}
	}
}

func scriptFlush(s *session.Session, r *session.LocalCall) {
	if len(r.Args) > 3 || len(r.Args) == 3 && !handler.ArgIs(r, 2, "sync") && !handler.ArgIs(r, 2, "async") {
		r.Out.Error(errScriptFlushOption)
		return
	}
	if r.Tx != nil { // The command runs again after the transaction.
		s.Server.Scripts.Flush()
		r.Out.OK()
		return
	}
	store, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	var epoch uint64
	flush := func(ctx context.Context) (err error) {
		epoch, err = store.FlushScripts(ctx)
		return err
	}
	handler.RunCatalogOp(s, r, handler.CatalogTimeout, flush, func(r *session.LocalCall, err error) {
		if err != nil {
			r.Out.Error(handler.ClientError(s.Server, err))
			return
		}
		flushScriptCaches(s, r, epoch)
	})
}

// flushScriptCaches empties the script cache on all nodes. epoch is the catalog epoch in which the stored scripts were
// removed. The flush is repeated until every node has reached that epoch, because a lagging node could refill its cache
// from the catalog, and would drop the scripts of later commands when it caught up.
func flushScriptCaches(s *session.Session, r *session.LocalCall, epoch uint64) {
	topo := s.Server.Topology
	flushed := func(replies peer.Replies) bool {
		caughtUp := topo.Load().Epoch >= epoch
		replies.Each(func(_ topology.MemberNumber, v reply.Value) { caughtUp = caughtUp && uint64(v.Int) >= epoch })
		return caughtUp
	}
	r.QueryUntil(s, r.Args, flushed, func(r *session.LocalCall, replies peer.Replies) {
		s.Server.Scripts.Flush()
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its script cache may not have been flushed"))
			return
		}
		r.Out.OK()
	})
}

// scriptFlushForPeer empties this node's script cache. It replies with the topology epoch as of just before the flush.
func scriptFlushForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	w.Int(int64(srv.Topology.Load().Epoch))
	srv.Scripts.Flush()
}

// loadResult is the outcome of compiling and caching a script.
type loadResult struct {
	sha string
	err error // a reply.Error
}

func loadScript(srv *session.Server, body []byte) (result loadResult) {
	result.sha, result.err = srv.Scripts.Load(body)
	return result
}

// prepareScriptLoad returns a function that loads the script off the event loop. It returns nil if the script compiles
// quickly enough to be loaded inline.
func prepareScriptLoad(srv *session.Server, args [][]byte) func() any {
	if !srv.Scripts.CompilesSlowly(args[2]) {
		return nil
	}
	body := bytes.Clone(args[2])
	return func() any { return loadScript(srv, body) }
}

func scriptLoad(s *session.Session, r *session.LocalCall) {
	distribute := func(r *session.LocalCall, v any) { distributeScript(s, r, v.(loadResult)) }
	if r.Tx != nil && r.Tx.Prepared != nil {
		distribute(r, r.Tx.Prepared)
	} else if work := prepareScriptLoad(s.Server, r.Args); work != nil && r.Tx == nil {
		r.Async(s, func(done func(any)) { go func() { done(work()) }() }, distribute)
	} else {
		distribute(r, loadScript(s.Server, r.Args[2]))
	}
}

// lastWarningMinute is the Unix minute of the last warning about a script that the catalog failed to store. It limits
// that warning to once per minute.
var lastWarningMinute atomic.Int64

// distributeScript sends a locally loaded script to the catalog and the other nodes, and then replies with its SHA1.
func distributeScript(s *session.Session, r *session.LocalCall, loaded loadResult) {
	if loaded.err != nil {
		r.Out.Error(handler.ClientError(s.Server, loaded.err))
		return
	}
	// A node that does not respond fetches the script when it first needs to run it.
	sendToPeers := func(r *session.LocalCall) {
		r.QueryPeers(s, func(r *session.LocalCall, _ peer.Replies) { r.Out.BulkString(loaded.sha) })
	}
	store, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	if _, stored := store.Script(loaded.sha); stored || r.Tx != nil {
		sendToPeers(r)
		return
	}
	body := bytes.Clone(r.Args[2])
	load := func(ctx context.Context) error { return store.LoadScript(ctx, body) }
	handler.RunCatalogOp(s, r, scriptStoreTimeout, load, func(r *session.LocalCall, err error) {
		if now := time.Now().Unix() / 60; err != nil && lastWarningMinute.Swap(now) != now {
			slog.Warn("script not stored in the catalog; it will be lost once all current nodes have restarted",
				"sha1", loaded.sha, "error", err)
		}
		sendToPeers(r)
	})
}

// scriptLoadForPeer caches a script that a peer has compiled. This node compiles the script when it first runs it.
func scriptLoadForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	scripts := srv.Scripts
	scripts.AddFromPeer(args[2], scripts.Generation(), true)
	w.OK()
}
