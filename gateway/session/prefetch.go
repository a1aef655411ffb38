package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
)

// lookahead holds single-key commands that arrived together in one iteration. The session parses them before it runs
// the first one, so that the memory of all their keys can be prefetched at once.
type lookahead struct {
	list     [shard.MaxPrefetch - 1]parsedCommand
	at, n    int // list[next:n] has yet to run
	args     [][]byte
	peakArgs int // highest length of args since releaseArgs
	keys     shard.Prefetcher
}

type parsedCommand struct {
	args [][]byte
	size int // length of the command in the input, in bytes
}

const (
	// maxReusedPrefetchArgs is the largest argument capacity that is kept between iterations.
	maxReusedPrefetchArgs = 4096
	// maxPrefetchArgs limits the number of arguments parsed before the first command runs. For commands with more
	// arguments, key lookups are only a small part of the cost.
	maxPrefetchArgs = 512
)

// reset discards the commands that have not run. They are parsed again from the input later.
func (a *lookahead) reset() {
	if a.n == 0 {
		return
	}
	clear(a.list[:a.n])
	a.at, a.n = 0, 0
	a.releaseArgs()
}

// releaseArgs drops the references to the arguments, whose memory belongs to the input buffer.
func (a *lookahead) releaseArgs() {
	clear(a.args[:min(a.peakArgs, cap(a.args))])
	if a.peakArgs = 0; cap(a.args) > maxReusedPrefetchArgs {
		a.args = nil
	}
}

// nextCommand returns the next command, like the parser's Next. It also parses ahead and prefetches the keys of the
// commands that follow.
func (s *Session) nextCommand(in []byte) (args [][]byte, n int, err *resp.ProtocolError) {
	if args = s.input.heldArgs; args != nil {
		s.input.heldArgs = nil
		return args, 0, nil
	}
	a := &s.w.lookahead
	if a.at < a.n {
		next := &a.list[a.at]
		a.at++
		return next.args, next.size, nil
	}
	args, n, err = s.input.parser.Next(in, &s.input.limits)
	if n < len(in) && len(args) > 0 && s.Server.Env.Cold.Load() && s.tx.queue == nil &&
		a.addKey(s.Server.Env, s.DB, args) {
		a.parse(s, in[n:])
		s.router.unlockShard()
		a.keys.Fetch()
	}
	return args, n, err
}

// parse parses the run of single-key commands at the start of in.
func (a *lookahead) parse(s *Session, in []byte) {
	a.at, a.n, a.args = 0, 0, a.args[:0]
	for a.n < len(a.list) && len(a.args) < maxPrefetchArgs {
		parsed, size := resp.ParseComplete(a.args, in, &s.input.limits)
		a.peakArgs = max(a.peakArgs, len(parsed))
		args := parsed[len(a.args):len(parsed):len(parsed)]
		if size == 0 || !a.addKey(s.Server.Env, s.DB, args) {
			break
		}
		a.args = parsed
		a.list[a.n] = parsedCommand{args, size}
		a.n++
		in = in[size:]
	}
}

// addKey queues a command's key for prefetching if the key is on this node. It returns false for anything but a
// single-key command, because such a command may change how the following ones are parsed.
func (a *lookahead) addKey(env *saga.Env, db int, args [][]byte) bool {
	info := env.Table.Lookup(args[0])
	if info == nil {
		return false
	}
	if info = env.SingleKeyCommand(info, len(args)); info.Route != command.RouteSingle || len(args) <= info.KeyPos {
		return false
	}
	key := args[info.KeyPos]
	keySlot := slot.Of(key)
	if h := env.Shards[env.Slots.Shard(keySlot)]; h.RemotePrimary() == 0 {
		a.keys.Add(h, db, keySlot, key)
	}
	return true
}

// Prefetch implements eventloop.Handler. It prefetches the keys of the first command of each client that has input.
func (srv *Server) Prefetch(w any, list []eventloop.Input) {
	if !srv.Env.Cold.Load() {
		return
	}
	a := &w.(*worker).lookahead
	for i := range list {
		s, ok := list[i].Session.(*Session)
		if !ok || s.tx.queue != nil {
			continue // a peer connection, which does its own prefetching, or a client in MULTI
		}
		args, size := resp.ParseComplete(a.args[:0], list[i].In, &s.input.limits)
		a.peakArgs = max(a.peakArgs, len(args))
		if a.args = args[:0]; size > 0 {
			a.addKey(srv.Env, s.DB, args)
		}
	}
	a.releaseArgs()
	a.keys.Fetch()
}
