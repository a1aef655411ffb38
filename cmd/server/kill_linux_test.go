package server_test

import (
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// TestKilledClientTakesNoElement kills a blocked client whose event loop is busy, and so cannot close the connection
// yet. An element that is pushed after the kill must stay in its list.
func TestKilledClientTakesNoElement(t *testing.T) {
	t.Parallel()
	node := servertest.Start(t, func(cfg *server.Config) { cfg.Loops = 2 })
	victim, killer := servertest.Dial(t, node), servertest.Dial(t, node)
	victim.Match("CLIENT INFO", " io-thread=1 ")
	killer.Match("CLIENT INFO", " io-thread=0 ")
	id := victim.ID()
	victim.Send("BLPOP list 0")
	eventually(t, "the client to block", func() bool { return killer.Info("blocked_clients") == "1" })

	defer node.BlockLastLoop()()
	killer.Expect("CLIENT KILL ID "+id, ":1")
	killer.Expect("RPUSH list element", ":1")
	killer.Expect("LLEN list", ":1")
}
