package peer

import (
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// The topics of the queries that ask a node for its part of a cluster-wide command.
const (
	topicCommand           Topic = 'A'
	topicDiagnosticCommand Topic = 'D'
)

// CommandTimeout is how long QueryCommand waits for responses. It must be longer than a lease (catalog.DownAfter),
// because FUNCTION LOAD relies on an unresponsive node having lost its lease by then.
const CommandTimeout = 3 * time.Second

// CommandQuery asks other nodes for their part of a cluster-wide command, such as CLIENT LIST.
type CommandQuery struct {
	Cmd  *command.Info
	Args [][]byte
	// Diagnostic makes the query and its responses bypass the output gate; see ListenUngated.
	Diagnostic bool
	// IsSufficient reports whether a response makes the remaining ones unnecessary. It may be nil.
	IsSufficient func(reply.Value) bool
}

// Reply is one node's response to a query.
type Reply struct {
	From  topology.MemberNumber
	Reply []byte // nil if the node did not respond or failed with an internal error
}

// Replies holds one element for each node that was queried, in the order in which the nodes were given.
type Replies []Reply

// Each calls f with each response, skipping the nodes that did not respond.
func (rs Replies) Each(f func(from topology.MemberNumber, v reply.Value)) {
	for i := range rs {
		if rs[i].Reply != nil {
			v, _ := reply.Parse(rs[i].Reply)
			f(rs[i].From, v)
		}
	}
}

// Sum returns the sum of the integer responses.
func (rs Replies) Sum() (sum int64) {
	rs.Each(func(_ topology.MemberNumber, v reply.Value) { sum += v.Int })
	return sum
}

// Peers returns the other nodes of the cluster, excluding those that are down. A nil Network has none.
func (n *Network) Peers() (peers []topology.MemberNumber) {
	if n == nil {
		return nil
	}
	topo := n.Shards.Topology.Load()
	if len(topo.Members) < 2 {
		return nil
	}
	for i := range topo.Members {
		if m := &topo.Members[i]; m.Number != topo.Self && m.State != topology.Down {
			peers = append(peers, m.Number)
		}
	}
	return peers
}

// ListenForCommands sets the function that answers a CommandQuery, which names its command by number. serve runs on an
// event loop and must not retain args. It returns false if the command is not one that peers may query.
func (n *Network) ListenForCommands(serve func(number uint64, args [][]byte) (response []byte, ok bool)) {
	listener := func(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
		number, args, err := parseCommandQuery(content)
		if err != nil {
			return err
		}
		response, ok := serve(number, args)
		if !ok {
			return errMalformedQuery
		}
		if respond != nil {
			respond(response)
		}
		return nil
	}
	n.Listen(topicCommand, listener)
	n.ListenUngated(topicDiagnosticCommand, listener)
}

// QueryCommand sends q to the given nodes. It calls done exactly once, on any goroutine, as soon as all nodes have
// responded, a response is sufficient, or CommandTimeout has elapsed. n may be nil if there are no nodes.
func (n *Network) QueryCommand(nodes []topology.MemberNumber, q CommandQuery, done func(Replies)) {
	if len(nodes) == 0 {
		done(nil)
		return
	}
	pending := newPendingCommand(nodes, q.IsSufficient, done)
	topic, content := topicCommand, appendCommandQuery(nil, q.Cmd, q.Args)
	if q.Diagnostic {
		topic = topicDiagnosticCommand
	}
	for i, node := range nodes {
		n.Query(node, topic, content, func(response []byte, ok bool) { pending.addReply(i, response, ok) })
	}
}

// pendingCommand collects the responses to a CommandQuery.
type pendingCommand struct {
	isSufficient func(reply.Value) bool
	done         func(Replies)

	mu        sync.Mutex
	timer     *time.Timer
	replies   Replies
	remaining int
	finished  bool
}

func newPendingCommand(
	nodes []topology.MemberNumber, isSufficient func(reply.Value) bool, done func(Replies),
) *pendingCommand {
	q := &pendingCommand{
		replies: make(Replies, len(nodes)), remaining: len(nodes), isSufficient: isSufficient, done: done,
	}
	for i, n := range nodes {
		q.replies[i].From = n
	}
	q.mu.Lock() // the timer may fire before it is stored
	q.timer = time.AfterFunc(CommandTimeout, q.finish)
	q.mu.Unlock()
	return q
}

func (q *pendingCommand) addReply(i int, response []byte, ok bool) {
	q.mu.Lock()
	if q.finished {
		q.mu.Unlock()
		return
	}
	q.remaining--
	complete := q.remaining == 0
	if ok && len(response) > 0 && !reply.Is(response, reply.ErrInternal) {
		q.replies[i].Reply = response
		if q.isSufficient != nil {
			v, _ := reply.Parse(response)
			complete = complete || q.isSufficient(v)
		}
	}
	q.mu.Unlock()
	if complete {
		q.finish()
	}
}

func (q *pendingCommand) finish() {
	q.mu.Lock()
	alreadyFinished := q.finished
	q.finished = true
	q.timer.Stop()
	q.mu.Unlock()
	if !alreadyFinished {
		q.done(q.replies)
	}
}

// appendCommandQuery encodes a query as the command's number followed by its length-prefixed arguments.
func appendCommandQuery(dst []byte, cmd *command.Info, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(cmd.Number))
	for _, a := range args {
		dst = append(binary.AppendUvarint(dst, uint64(len(a))), a...)
	}
	return dst
}

var errMalformedQuery = errors.New("malformed peer query")

func parseCommandQuery(b []byte) (number uint64, args [][]byte, err error) {
	number, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, errMalformedQuery
	}
	for b = b[n:]; len(b) > 0; {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return 0, nil, errMalformedQuery
		}
		args = append(args, b[n:n+int(size)])
		b = b[n+int(size):]
	}
	return number, args, nil
}
