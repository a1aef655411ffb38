package session

import "github.com/troupedb/troupe/coordinator/cluster"

// Stall returns what the node's watchdog has last found. It is the zero value while the node makes progress.
func (srv *Server) Stall() cluster.Stall {
	if stall := srv.stall.Load(); stall != nil {
		return *stall
	}
	return cluster.Stall{}
}

// SetStall sets what Stall returns.
func (srv *Server) SetStall(stall cluster.Stall) { srv.stall.Store(&stall) }
