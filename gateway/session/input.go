package session

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/shard/data"
)

// input parses a client's commands. It reads large arguments into separate extents, which shards can adopt as values
// without copying.
type input struct {
	parser        resp.Parser
	limits        resp.Limits
	settings      *admission.Limits   // the settings from which limits was derived
	largeArg      eventloop.LargeRead // the large argument that is being read
	extents       []*data.Extent      // the large arguments of the current command
	largeArgBytes int                 // their total size
	size          int                 // bytes of input in the current iteration
	heldArgs      [][]byte            // a command with large arguments that CLIENT PAUSE has held, or nil
	withdrawn     []router.Withdrawn  // what the router has withdrawn; it precedes all other input
	held          bool                // a command is being held by CLIENT PAUSE
	drained       bool                // no input follows the running command
	yielded       bool                // see Session.mustYield
	lastActive    int64               // time of the last input, in Unix milliseconds
}

// refresh applies settings that have changed.
func (in *input) refresh(l *admission.Limits, link *Link, authed bool) {
	if l == in.settings && in.limits.Unauthenticated == !authed {
		return
	}
	in.settings = l
	in.limits = resp.DefaultLimits()
	in.limits.MaxBulk, in.limits.MaxQuery = l.MaxBulk, l.MaxQuery
	if link.Is(RoleUpstream) {
		// The upstream server has already accepted the data, so the settings can only raise the limits. A command has
		// room for a key and a value of the largest size.
		in.limits.MaxBulk = max(l.MaxBulk, resp.DefaultMaxBulk)
		in.limits.MaxQuery = max(l.MaxQuery, 2*min(in.limits.MaxBulk, math.MaxInt64/2))
	}
	in.limits.Unauthenticated = !authed
}

// crlfLen is the length of the CRLF that follows an argument.
const crlfLen = 2

// beginLargeArg checks whether rest, an incomplete command, ends in a large argument. If so, it starts reading the
// argument into memory that a shard can adopt.
func (in *input) beginLargeArg(s *Session, rest []byte) (consumed int) {
	prefix, size := in.parser.Detach(rest, &in.limits)
	if size == 0 {
		return 0
	}
	s.countInput(-len(prefix)) // both finishLargeArg and the caller count these bytes
	in.largeArg.Begin(s.Conn, prefix, size+crlfLen, &s.Server.Stats.PartialArgBytes)
	return len(rest)
}

// finishLargeArg passes the large argument to the parser. It returns false if the argument is still incomplete.
func (in *input) finishLargeArg(s *Session) bool {
	if !in.largeArg.TryFinish(s.Conn) {
		return false
	}
	e, arg := in.largeArg.Take()
	in.extents = append(in.extents, e)
	in.largeArgBytes += len(arg)
	s.countInput(len(arg))
	n := len(arg) - crlfLen
	in.parser.Attach(e.Offer(arg[:n:n]))
	return true
}

// hold keeps a command with large arguments for later. It copies the other arguments, which may be part of the input.
func (in *input) hold(args [][]byte) {
	in.heldArgs = slices.Clone(args)
	for i, arg := range args {
		if !data.Offered(arg) {
			in.heldArgs[i] = slices.Clone(arg)
		}
	}
}

// releaseLargeArgs releases the large arguments after their command has run or the client has disconnected.
func (in *input) releaseLargeArgs() {
	in.largeArg.Release()
	for _, e := range in.extents {
		e.Withdraw()
	}
	clear(in.extents)
	in.extents, in.largeArgBytes = in.extents[:0], 0
}
