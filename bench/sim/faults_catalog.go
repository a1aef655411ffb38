package sim

import (
	"fmt"
	"strings"
	"time"
)

// loseCatalogResponse loses the leader's response to a change of the catalog, so that its node repeats the request. A
// client that has seen the change reverses it in the meantime, and the repetition must not undo that.
func loseCatalogResponse(c *cluster) {
	for _, test := range []struct{ change, reverse, read []string }{
		{
			strings.Fields("CONFIG SET slowlog-max-len 11"), strings.Fields("CONFIG SET slowlog-max-len 22"),
			strings.Fields("CONFIG GET slowlog-max-len"),
		},
		{strings.Fields("ACL SETUSER probe on"), strings.Fields("ACL DELUSER probe"), []string{"ACL", "USERS"}},
	} {
		l, ok := c.currentLayout()
		if !ok {
			return
		}
		leader, follower := l.leader(), c.follower(l)
		read := func() string {
			reader := c.connect(leader)
			defer reader.close()
			v, _ := reader.do(test.read...) // An error differs from every expected reply.
			return v.Format()
		}
		c.insist(leader, test.reverse...)
		want, changed := read(), make(chan error, 1)
		c.net.SetDelay(leader.host, follower.host, 150*time.Millisecond)
		go func() {
			_, err := c.command(follower, test.change...)
			changed <- err
		}()
		for read() == want && len(changed) == 0 {
			time.Sleep(time.Millisecond)
		}
		c.net.Reset(follower.host, leader.host, ActorPort)
		c.insist(leader, test.reverse...)
		err := <-changed
		c.repairLinks()
		time.Sleep(time.Second)
		if got := read(); got != want || err != nil {
			c.journal.fail(fmt.Errorf("%v ended with %v, and %v then returned %s instead of %s",
				test.change, err, test.read, got, want))
		}
	}
}
