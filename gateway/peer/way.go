package peer

import (
	"time"

	"github.com/troupedb/troupe/gateway/netloop"
)

// lookEvery is how often a stream looks whether the way to its peer is lost.
const lookEvery = time.Second

// watch ends a stream, on its loop, once the way to the peer is lost. Neither gossip nor the catalog tell of that as long as other
// nodes reach the peer, and requests would wait until the way is back.
func watch(c *netloop.Conn) {
	time.AfterFunc(lookEvery, func() {
		c.Post(func() {
			if netloop.Lost(c) {
				netloop.Abort(c)
				return
			}
			watch(c)
		})
	})
}
