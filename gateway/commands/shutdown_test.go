package commands_test

import (
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestShutdown(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("SHUTDOWN ABORT", "-ERR No shutdown in progress.")
	c.Expect("SHUTDOWN SAVE", "-ERR Errors trying to SHUTDOWN. Check logs.")
	c.Expect("SHUTDOWN SAVE NOSAVE", "-ERR syntax error")
	select {
	case <-node.Done():
		t.Fatal("a rejected SHUTDOWN stopped the node")
	default:
	}
	c.Send("SHUTDOWN NOSAVE") // there is no reply; the connection closes instead
	<-node.Done()
	servertest.Dial(t, node).Expect("SHUTDOWN ABORT", "-ERR No shutdown in progress.")
}
