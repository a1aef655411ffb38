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

// topic is that of questions about imports. Questions and answers are JSON.
const topic peer.Topic = 'Y'

// What a node is asked for. All but askObeys are for the node that has the job, and words of TROUPE IMPORT too.
const (
	opConfirmSetting = "obeys" // that a setting has a value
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

var errNoImport = errors.New("the cluster follows no source: `troupe import redis://HOST:PORT` begins an import")

// ask asks the node that has the job.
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
	text, _ := json.Marshal(q) // of strings
	text, err := peer.QueryAndWait(ctx, im.Server.PeerNet, node, topic, text)
	if err != nil && q.What == opSwitch {
		return Status{}, fmt.Errorf("the switch may or may not happen, as %w: `troupe import status` tells", err)
	}
	if err != nil {
		return Status{}, fmt.Errorf("the import stands still, as %w (number %d): start that node, or `troupe import stop` and begin again", err, node)
	}
	var a peerResponse
	if err = json.Unmarshal(text, &a); err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	return a.Status, err
}

// hear answers a question of another node. It is called on an event loop.
func (im *Importer) handlePeerMessage(_ topology.MemberNumber, content []byte, send func([]byte)) error {
	var q peerRequest
	if err := json.Unmarshal(content, &q); err != nil || send == nil {
		return errors.New("malformed question about an import")
	}
	go func() {
		st, err := im.handleRequest(q)
		a := peerResponse{Status: st}
		if err != nil {
			a.Error = err.Error()
		}
		text, _ := json.Marshal(a) // of strings and finite numbers
		send(text)
	}()
	return nil
}

func (im *Importer) handleRequest(q peerRequest) (Status, error) {
	if q.What == opConfirmSetting {
		if q.Name != config.Upstream && q.Name != config.UpstreamState || im.Server.Config.Value(q.Name) != q.Value {
			return Status{}, errors.New("not yet")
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

// present returns this node's job, which may just be beginning.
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
