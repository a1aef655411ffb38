package diagnostics

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// topic carries a Request, and a Report in response, both as JSON.
const topic peer.Topic = 'G'

// transferTimeout is how much longer a node waits for a peer's report than the peer waits for its files.
const transferTimeout = 3 * time.Second

// Network is the part of peer.Network that a Collector uses.
type Network interface {
	ListenUngated(t peer.Topic, f peer.Listener)
	StartQuery(to topology.MemberNumber, t peer.Topic, head, rest []byte,
		callback func(response []byte, ok bool)) (cancel func())
}

// New returns a Collector that also answers the requests of other nodes. It must be called before any peer connection
// is opened. The requests bypass the output gate, because a node whose log cannot commit must be able to answer.
func New(sources Sources, network Network) *Collector {
	c := &Collector{sources: sources, network: network, writers: make([]atomic.Int32, len(Files))}
	network.ListenUngated(topic, c.serve)
	return c
}

// serve implements peer.Listener.
func (c *Collector) serve(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	var r Request
	if respond == nil || json.Unmarshal(content, &r) != nil {
		return errors.New("malformed request for diagnostics")
	}
	go func() {
		response, _ := json.Marshal(c.collectLocal(r)) // Strings and bytes can always be encoded.
		respond(response)
	}()
	return nil
}

// Collect returns the files of a node, where 0 means this node. It blocks for at most the duration of the CPU profile
// and a few seconds. It returns an error if a remote node does not respond.
func (c *Collector) Collect(node topology.MemberNumber, r Request) (Report, error) {
	if node == 0 {
		return c.collectLocal(r), nil
	}
	query, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	responses, timeout := make(chan []byte, 1), r.cpuDuration()+fileTimeout+transferTimeout
	cancel := c.network.StartQuery(node, topic, query, nil, func(response []byte, _ bool) { responses <- response })
	defer cancel()
	select {
	case response := <-responses:
		if len(response) == 0 {
			return nil, errors.New("the node is down, or cannot be reached from the node that was asked")
		}
		report := Report{}
		if err := json.Unmarshal(response, &report); err != nil {
			return nil, fmt.Errorf("the node's response is malformed: %w", err)
		}
		return report, nil
	case <-time.After(timeout):
		return nil, fmt.Errorf("the node did not respond within %v", timeout)
	}
}
