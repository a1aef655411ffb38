package session

import "github.com/troupedb/troupe/coordinator/cluster"

// Stall returns the latest finding of the node's watchdog. It is the zero value while the node is making progress.
func (srv *Server) Stall() cluster.Stall {
	if stall := srv.stall.Load(); stall != nil {
		return *stall
	}
	return cluster.Stall{}
}

// SetStall sets the value that Stall returns.
func (srv *Server) SetStall(stall cluster.Stall) { srv.stall.Store(&stall) }
