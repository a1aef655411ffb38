package robustness

import (
	"net"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// relayBufferSize is the largest number of bytes that a relay reads at once.
const relayBufferSize = 64 << 10

// An exchange is a request or a reply that a relay is about to forward.
type exchange struct {
	node    *node
	request string // the latest bytes from the client
	reply   string // empty if the request is being forwarded
}

// relays forward the connections of clients to the nodes of a cluster. They let a test inject a fault at an exact point
// of a command, such as between its execution and its reply. A relay stops listening when its node exits.
type relays struct {
	*cluster
	ports []int // the relays' ports, in the order of the nodes

	mu    sync.Mutex
	fault func(exchange) bool // see inject
}

// startRelays starts three nodes with replicas, which announce their relays to Sentinel clients.
func startRelays(t *testing.T, flags ...string) *relays {
	t.Helper()
	r := &relays{cluster: newCluster(t, 3, flags...), ports: freePorts(t, 3)}
	for i, n := range r.nodes {
		port := strconv.Itoa(r.ports[i])
		n.wrap = func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, "--replica-announce-port", port) }
	}
	r.start(r.nodes...)
	r.awaitBalanced(r.nodes...)
	r.awaitInSync(r.nodes...)
	for i, n := range r.nodes {
		l, err := net.Listen("tcp", net.JoinHostPort(n.host, strconv.Itoa(r.ports[i])))
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			<-n.done
			l.Close()
		}()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go r.forward(conn, n)
			}
		}()
	}
	return r
}

// inject calls fault before each request or reply is forwarded, until it returns true. The returned channel then
// receives the node of that exchange. If fault has killed the node, nothing more is forwarded for it.
func (r *relays) inject(fault func(exchange) bool) <-chan *node {
	at := make(chan *node, 1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = func(e exchange) bool {
		injected := fault(e)
		if injected {
			at <- e.node
		}
		return injected
	}
	return at
}

// admit runs the pending fault, if any, and reports whether the exchange may be forwarded.
func (r *relays) admit(e exchange) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fault != nil && r.fault(e) {
		r.fault = nil
	}
	return !e.node.exited()
}

func (r *relays) forward(client net.Conn, n *node) {
	server, err := net.Dial("tcp", n.addr())
	if err != nil { // The node has been killed, which the client learns from the closed connection.
		client.Close()
		return
	}
	pump := func(to, from net.Conn, describe func(data string) exchange) {
		defer to.Close()
		buf := make([]byte, relayBufferSize)
		for {
			size, err := from.Read(buf)
			if err != nil || !r.admit(describe(string(buf[:size]))) {
				return
			}
			if _, err := to.Write(buf[:size]); err != nil {
				return
			}
		}
	}
	var request atomic.Value
	request.Store("")
	go pump(server, client, func(data string) exchange {
		request.Store(data)
		return exchange{node: n, request: data}
	})
	pump(client, server, func(data string) exchange {
		return exchange{node: n, request: request.Load().(string), reply: data}
	})
}
