package server

import "github.com/troupedb/troupe/gateway/eventloop"

// BlockReplication blocks the replication event loop until resume is called.
func (n *Node) BlockReplication() (resume func()) {
	return block(n.member().loop.Loops()[0])
}

// BlockLastLoop blocks one of the client event loops until resume is called.
func (n *Node) BlockLastLoop() (resume func()) {
	loops := eventloop.Loops(n.driver)
	return block(loops[len(loops)-1])
}

func block(post eventloop.PostFunc) (resume func()) {
	blocked, resumed := make(chan struct{}), make(chan struct{})
	post(func() {
		close(blocked)
		<-resumed
	})
	<-blocked
	return func() { close(resumed) }
}
