package session

import (
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard/reply"
)

// Target returns how a client reaches this node, for the commands that the node suggests.
func (srv *Server) Target() suggest.Target {
	t := srv.Ports.Target
	if limits := srv.Limits.Load(); limits != nil && limits.Users != nil {
		t.Password = !limits.Users.NoAuthRequired()
	}
	return t
}

// Suggest completes the commands that an error reply suggests with the options that reach this node.
func (srv *Server) Suggest(e reply.Error) reply.Error {
	return reply.Error(srv.Target().Complete(string(e)))
}
