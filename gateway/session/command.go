package session

import "github.com/troupedb/troupe/shard/command"

// LocalHandler runs a command whose route is RouteLocal. It either appends one reply to r.Out, or pauses the connection
// and replies later.
type LocalHandler func(s *Session, r *LocalCall)

// Command pairs a command spec with its handlers.
type Command struct {
	Spec *command.Spec
	Run  LocalHandler
	// ForPeer is set for commands that involve all nodes. It runs this node's part of the command at the request of
	// the client's node.
	ForPeer PeerHandler
	// Diagnostic is true if ForPeer only reports on the node's health. Its response does not wait for the node's log to
	// commit, because a node whose disk has failed could otherwise not report that.
	Diagnostic bool
	// AlsoInTx is true if a postponed command (see transaction.postpone) also runs locally at its original position in
	// a transaction, because later commands may depend on it.
	AlsoInTx bool
	// Prepare is optional. It returns the part of the command that is too slow for an event loop, or nil if there is
	// none. A transaction does that work on its own goroutine before it calls Run, which finds the result in
	// saga.Tx.Prepared.
	Prepare func(srv *Server, args [][]byte) (work func() any)
	// ClusterWide reports whether the command involves all nodes when it is given these arguments. If ClusterWide is
	// nil, a command with ForPeer always does.
	ClusterWide func(args [][]byte) bool
}

// Specs returns the specs of the commands.
func Specs(commands []Command) []*command.Spec {
	specs := make([]*command.Spec, len(commands))
	for i := range commands {
		specs[i] = commands[i].Spec
	}
	return specs
}

// Register makes sessions run the given commands, whose specs must be in the server's table. Like the handlers of an
// HTTP server, commands are registered before the first connection is opened.
func (srv *Server) Register(commands []Command) {
	bySpec := map[*command.Spec]Command{}
	for _, c := range commands {
		bySpec[c.Spec] = c
	}
	for _, info := range srv.Table.All() {
		if c, ok := bySpec[info.Spec]; ok {
			srv.commands[info.ID] = c
		}
	}
}
