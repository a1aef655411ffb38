package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
)

// prefetched are commands on one key each that have arrived together in one turn. The session parses them before it runs
// the first one, so that the memory of all their keys is prefetched together.
type lookahead struct {
	list     [shard.MaxPrefetch - 1]parsedCommand
	at, n    int // list[at:n] are to be run
	args     [][]byte
	peakArgs int // words there were at a time since forget
	keys     shard.Prefetcher
}

type parsedCommand struct {
	args [][]byte
	size int // in the input
}

const (
	// keptPrefetchWords is the most words whose memory is kept between turns.
	maxReusedPrefetchArgs = 4096
	// maxPrefetchWords is how many words may be parsed before the first command runs. Lookups are only a small part of the
	// time of commands with more words.
	maxPrefetchArgs = 512
)

// end forgets the commands that have not run: they are parsed again from the input.
func (a *lookahead) reset() {
	if a.n == 0 {
		return
	}
	clear(a.list[:a.n])
	a.at, a.n = 0, 0
	a.releaseArgs()
}

// forget drops the words, whose memory the input owns.
func (a *lookahead) releaseArgs() {
	clear(a.args[:min(a.peakArgs, cap(a.args))])
	if a.peakArgs = 0; cap(a.args) > maxReusedPrefetchArgs {
		a.args = nil
	}
}

// next is the parser's Next, but also parses and prefetches for the commands behind the next one.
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
	if n < len(in) && len(args) > 0 && s.Server.Env.Cold.Load() && s.tx.queue == nil && a.addKey(s.Server.Env, s.DB, args) {
		a.parse(s, in[n:])
		s.router.unlockShard()
		a.keys.Fetch()
	}
	return args, n, err
}

// read parses the commands on one key that in begins with.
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

// add notes the key of a command, if it is on this node. It is false if the command is not on one key: it may change
// how the commands behind it are parsed.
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

// Arrived implements netloop.Handler: it prefetches the memory of the keys of several clients' first commands.
func (srv *Server) Prefetch(w any, list []eventloop.Input) {
	if !srv.Env.Cold.Load() {
		return
	}
	a := &w.(*worker).lookahead
	for i := range list {
		s, ok := list[i].Session.(*Session)
		if !ok || s.tx.queue != nil {
			continue // a stream of another node, which prepares for its own, or a transaction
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
