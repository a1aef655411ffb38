package upstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/peer"
)

// topic is the peer topic for import requests. Requests and responses are JSON.
const topic peer.Topic = 'Y'

// Operations in a peerRequest. All but opConfirmSetting go to the node that runs the job, and are also subcommands of
// TROUPE IMPORT.
const (
	opConfirmSetting = "obeys" // confirms that a setting has the given value
	opStatus         = "status"
	opCheck          = "check"
	opSwitch         = "switch"
	opStop           = "stop"
)

type peerRequest struct{ What, Name, Value string }

type peerResponse struct {
	Status Status
	Error  string
}

var errNoImport = errors.New("no import is in progress; start one with `troupe import redis://HOST:PORT`")

// callJobNode performs an operation on the node that runs the job.
func (im *Importer) callJobNode(op string) (Status, error) {
	switch m := im.master(); {
	case m == nil && op == opStatus:
		return Status{Phase: None}, nil
	case m == nil:
		return Status{}, errNoImport
	case m.Node == im.Server.Env.Topology.Load().Self:
		return im.handleRequest(peerRequest{What: op})
	default:
		return im.callNode(im.ctx, m.Node, peerRequest{What: op})
	}
}

func (im *Importer) callNode(ctx context.Context, node topology.MemberNumber, q peerRequest) (Status, error) {
	text, _ := json.Marshal(q) // cannot fail, because all fields are strings
	text, err := peer.QueryAndWait(ctx, im.Server.PeerNet, node, topic, text)
	if err != nil && q.What == opSwitch {
		return Status{},
			fmt.Errorf("the outcome of the switch is unknown, because %w; check `troupe import status`", err)
	}
	if err != nil {
		return Status{}, fmt.Errorf("the import is stalled, because %w (node %d); restart that node, or run `troupe "+
			"import stop` and start over", err, node)
	}
	var a peerResponse
	if err = json.Unmarshal(text, &a); err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	return a.Status, err
}

// handlePeerMessage handles a request from another node. It is called on an event loop.
func (im *Importer) handlePeerMessage(_ topology.MemberNumber, content []byte, send func([]byte)) error {
	var q peerRequest
	if err := json.Unmarshal(content, &q); err != nil || send == nil {
		return errors.New("malformed import request")
	}
	go func() {
		st, err := im.handleRequest(q)
		a := peerResponse{Status: st}
		if err != nil {
			a.Error = err.Error()
		}
		text, _ := json.Marshal(a) // cannot fail, because all numbers are finite
		send(text)
	}()
	return nil
}

func (im *Importer) handleRequest(q peerRequest) (Status, error) {
	if q.What == opConfirmSetting {
		if q.Name != config.Upstream && q.Name != config.UpstreamState || im.Server.Config.Value(q.Name) != q.Value {
			return Status{}, errors.New("setting not applied yet")
		}
		return Status{}, nil
	}
	j, err := im.currentJob()
	if err != nil {
		return Status{}, err
	}
	switch q.What {
	case opCheck:
		err = j.beginCheck()
	case opSwitch:
		err = j.switchOver()
	case opStop:
		j.stop()
	}
	return j.currentStatus(), err
}

// currentJob returns this node's job, and waits for it if it is just starting.
func (im *Importer) currentJob() (j *job, err error) {
	ours := false
	err = waitUntil(im.ctx, func() bool {
		m := im.master()
		j, ours = im.job.Load(), m != nil && m.Node == im.Server.Env.Topology.Load().Self
		return !ours || j != nil && j.master.ID == m.ID
	})
	if !ours {
		return nil, errNoImport
	}
	return j, err
}
