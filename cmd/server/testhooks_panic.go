//go:build testhooks

package server

import (
	"fmt"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

// panicCommand simulates a bug. It panics with an error that quotes its argument.
var panicCommand = session.Command{
	Spec: &command.Spec{
		Name: "testpanic", Number: command.MaxNumber - 5, Group: command.GroupServer, Arity: 2,
		Route: command.RouteLocal,
	},
	Run: func(_ *session.Session, r *session.LocalCall) { panic(fmt.Errorf("cannot handle %q", r.Args[1])) },
}
