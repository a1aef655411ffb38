package handler

import (
	"cmp"
	"context"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// RunProgram runs the named saga program, passing it the arguments that follow the subcommand.
func RunProgram(s *session.Session, r *session.LocalCall, name string) {
	cmd := s.Server.Table.Find(name)
	if r.Tx != nil {
		r.Tx.Then(cmd, r.Args[1:])
		return
	}
	r.Delegate(s, &saga.Call{Cmd: cmd, Args: r.Args[1:], DB: *r.DB})
}

// Cluster returns the node's cluster. If the node is still joining, it replies with LOADING and returns false.
func Cluster(s *session.Session, r *session.LocalCall) (c control.Cluster, ok bool) {
	if c = s.Server.Membership.Cluster(); c == nil {
		r.Out.Error(ErrJoining(s.Server))
	}
	return c, c != nil
}

// ErrJoining returns the LOADING error of a node that has not joined its cluster, with the reason if there is one.
func ErrJoining(srv *session.Server) reply.Error {
	return cmp.Or(srv.Loading.Err(), control.ErrJoining)
}

// RunCatalogOp pauses the client and runs the catalog operation op on a new goroutine, with a timeout. It then passes
// the result to respond on the session's event loop. A node that has lost quorum does not run op; see
// admission.Lease.WithQuorum.
func RunCatalogOp(s *session.Session, r *session.LocalCall, timeout time.Duration, op func(context.Context) error,
	respond func(r *session.LocalCall, err error)) {
	r.Async(s, func(done func(any)) {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			done(s.Server.Lease.WithQuorum(ctx, op))
		}()
	}, func(r *session.LocalCall, v any) {
		err, _ := v.(error)
		respond(r, err)
	})
}

// CatalogTimeout is how long a client waits for the catalog. It is long enough to cover a leader election.
const CatalogTimeout = 15 * time.Second
