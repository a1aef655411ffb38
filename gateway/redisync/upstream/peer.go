package upstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// topic is the peer topic for import requests. A request is the name of an operation and its arguments, and a response
// is JSON.
const topic peer.Topic = 'Y'

// opSeparator precedes each argument of an operation.
const opSeparator = "\x00"

// The operations of the node that runs the job. They are also subcommands of TROUPE IMPORT.
const (
	opStatus  = "status"
	opCheck   = "check"
	opCompare = "compare" // the final comparison of an import without PSYNC; takes ignoredKeys
	opSwitch  = "switch"
	opStop    = "stop"
)

type peerResponse struct {
	Status Status
	Error  string
}

var errNoImport = errors.New("no import is in progress; see `troupe import --help` for how to start one")

// callJobNode performs an operation on the node that runs the job.
func (im *Importer) callJobNode(op string) (Status, error) {
	switch m := im.current(); {
	case m == nil && op == opStatus:
		return Status{Phase: phases.None}, nil
	case m == nil:
		return Status{}, errNoImport
	case m.Node == im.Server.Topology.Load().Self:
		return im.handleRequest(op)
	default:
		return im.callNode(im.ctx, m.Node, op)
	}
}

func (im *Importer) callNode(ctx context.Context, node topology.MemberNumber, op string) (Status, error) {
	text, err := peer.QueryAndWait(ctx, im.Server.PeerNet, node, topic, []byte(op))
	if err != nil && op == opSwitch {
		return Status{},
			fmt.Errorf("the outcome of the switch is unknown, because %w; check `troupe import status`", err)
	}
	if err != nil {
		return Status{}, fmt.Errorf("the import is stalled, because it runs on %s (%w); restart that node, or run "+
			"`troupe import stop` and start over", im.Server.Topology.Load().NameOf(node), err)
	}
	var response peerResponse
	if err = json.Unmarshal(text, &response); err == nil && response.Error != "" {
		err = errors.New(response.Error)
	}
	return response.Status, err
}

// handlePeerMessage handles a request from another node. It is called on an event loop.
func (im *Importer) handlePeerMessage(_ topology.MemberNumber, content []byte, send func([]byte)) error {
	if send == nil {
		return errors.New("malformed import request")
	}
	op := string(content)
	go func() {
		st, err := im.handleRequest(op)
		response := peerResponse{Status: st}
		if err != nil {
			response.Error = err.Error()
		}
		text, _ := json.Marshal(response) // cannot fail, because all numbers are finite
		send(text)
	}()
	return nil
}

func (im *Importer) handleRequest(op string) (Status, error) {
	j, err := im.currentJob()
	if err != nil {
		return Status{}, err
	}
	switch words := strings.Split(op, opSeparator); words[0] {
	case opCheck, opCompare:
		err = j.beginCheck(words[0] == opCompare, words[1:])
	case opSwitch:
		err = j.switchWrites()
	case opStop:
		j.stop()
	}
	return j.currentStatus(), err
}

// currentJob returns this node's job. If the job has been assigned but not yet created, currentJob waits for it.
func (im *Importer) currentJob() (j *job, err error) {
	var assigned *admission.Upstream
	err = im.reconciled.Await(im.ctx, func() bool {
		j, assigned = im.job.Load(), im.assigned()
		return assigned == nil || j != nil && j.record.ID == assigned.ID
	})
	if assigned == nil {
		return nil, errNoImport
	}
	return j, err
}
