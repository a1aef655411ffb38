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
	next, n  int // list[next:n] has yet to run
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
func (l *lookahead) reset() {
	if l.n == 0 {
		return
	}
	clear(l.list[:l.n])
	l.next, l.n = 0, 0
	l.releaseArgs()
}

// releaseArgs drops the references to the arguments, whose memory belongs to the input buffer.
func (l *lookahead) releaseArgs() {
	clear(l.args[:min(l.peakArgs, cap(l.args))])
	l.peakArgs = 0
	if cap(l.args) > maxReusedPrefetchArgs {
		l.args = nil
	}
}

// nextCommand returns the next command, like the parser's Next. It also parses ahead and prefetches the keys of the
// commands that follow.
func (s *Session) nextCommand(in []byte) (args [][]byte, n int, err *resp.ProtocolError) {
	if args = s.input.heldArgs; args != nil {
		s.input.heldArgs = nil
		return args, 0, nil
	}
	l := &s.w.lookahead
	if l.next < l.n {
		next := &l.list[l.next]
		l.next++
		return next.args, next.size, nil
	}
	args, n, err = s.input.parser.Next(in, &s.input.limits)
	if n < len(in) && len(args) > 0 && s.Server.Shards.ShouldPrefetch.Load() && s.tx.queue == nil &&
		l.addKey(s.Server.env, s.DB, args) {
		l.parse(s, in[n:])
		s.router.UnlockShard()
		l.keys.Fetch()
	}
	return args, n, err
}

// parse parses the run of single-key commands at the start of in.
func (l *lookahead) parse(s *Session, in []byte) {
	l.next, l.n, l.args = 0, 0, l.args[:0]
	for l.n < len(l.list) && len(l.args) < maxPrefetchArgs {
		parsed, size := resp.ParseComplete(l.args, in, &s.input.limits)
		l.peakArgs = max(l.peakArgs, len(parsed))
		args := parsed[len(l.args):len(parsed):len(parsed)]
		if size == 0 || !l.addKey(s.Server.env, s.DB, args) {
			break
		}
		l.args = parsed
		l.list[l.n] = parsedCommand{args, size}
		l.n++
		in = in[size:]
	}
}

// addKey queues a command's key for prefetching if the key is on this node. It returns false unless the command is a
// single-key command. The lookahead stops at any other command, which may change how later commands are parsed.
func (l *lookahead) addKey(env *saga.Env, db int, args [][]byte) bool {
	info := env.Table.Lookup(args[0])
	if info == nil {
		return false
	}
	if info = env.SingleKeyCommand(info, len(args)); info.Route != command.RouteSingle || len(args) <= info.KeyPos {
		return false
	}
	key := args[info.KeyPos]
	slots := env.Topology.Load().Slots
	keySlot := slot.In(slots, key)
	if h := env.Shards.Get(slots.Shard(keySlot)); h.RemotePrimary() == 0 {
		l.keys.Add(h, db, keySlot, key)
	}
	return true
}

// Prefetch implements eventloop.Handler. It prefetches the keys of the first command of each client that has input.
func (srv *Server) Prefetch(w any, list []eventloop.Input) {
	if !srv.Shards.ShouldPrefetch.Load() {
		return
	}
	l := &w.(*worker).lookahead
	for i := range list {
		s, ok := list[i].Session.(*Session)
		if !ok || s.tx.queue != nil {
			continue // a peer connection, which does its own prefetching, or a client in MULTI
		}
		args, size := resp.ParseComplete(l.args[:0], list[i].In, &s.input.limits)
		l.peakArgs = max(l.peakArgs, len(args))
		l.args = args[:0]
		if size > 0 {
			l.addKey(srv.env, s.DB, args)
		}
	}
	l.releaseArgs()
	l.keys.Fetch()
}
