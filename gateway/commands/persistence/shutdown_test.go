package persistence_test

import (
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestShutdown(t *testing.T) {
	g := servertest.Start(t)
	c := servertest.Dial(t, g)
	c.Expect("SHUTDOWN ABORT", "-ERR No shutdown in progress.")
	c.Expect("SHUTDOWN SAVE", "-ERR Errors trying to SHUTDOWN. Check logs.")
	c.Expect("SHUTDOWN SAVE NOSAVE", "-ERR syntax error")
	select {
	case <-g.Done():
		t.Fatal("a rejected SHUTDOWN stopped the node")
	default:
	}
	c.Send("SHUTDOWN NOSAVE") // there is no reply; the connection closes instead
	<-g.Done()
	servertest.Dial(t, g).Expect("SHUTDOWN ABORT", "-ERR No shutdown in progress.")
}
