//go:build !race

package transport

import (
	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
)

// startRemote starts Proto.Actor's remote server. It panics if the port cannot be opened.
func startRemote(r *remote.Remote, _ *actor.ActorSystem, _ *remote.Config) { r.Start() }
