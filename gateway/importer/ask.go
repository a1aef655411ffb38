package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/settings"
)

// topic is that of questions about imports. Questions and answers are JSON.
const topic peer.Topic = 'Y'

// What a node is asked for. All but askObeys are for the node that has the job, and words of TROUPE IMPORT too.
const (
	askObeys  = "obeys" // that a setting has a value
	askStatus = "status"
	askCheck  = "check"
	askSwitch = "switch"
	askStop   = "stop"
)

type question struct{ What, Name, Value string }

type peerResponse struct {
	Status Status
	Error  string
}

var errNoImport = errors.New("the cluster follows no source: `troupe import redis://HOST:PORT` begins an import")

// ask asks the node that has the job.
func (im *Importer) ask(what string) (Status, error) {
	switch m := im.master(); {
	case m == nil && what == askStatus:
		return Status{Phase: None}, nil
	case m == nil:
		return Status{}, errNoImport
	case m.Node == im.Server.Env.Topology.Load().Self:
		return im.answer(question{What: what})
	default:
		return im.askNode(im.ctx, m.Node, question{What: what})
	}
}

func (im *Importer) askNode(ctx context.Context, node directory.MemberNumber, q question) (Status, error) {
	text, _ := json.Marshal(q) // of strings
	text, err := peer.Await(ctx, im.Server.PeerNet, node, topic, text)
	if err != nil && q.What == askSwitch {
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
func (im *Importer) hear(_ directory.MemberNumber, content []byte, send func([]byte)) error {
	var q question
	if err := json.Unmarshal(content, &q); err != nil || send == nil {
		return errors.New("malformed question about an import")
	}
	go func() {
		st, err := im.answer(q)
		a := peerResponse{Status: st}
		if err != nil {
			a.Error = err.Error()
		}
		text, _ := json.Marshal(a) // of strings and finite numbers
		send(text)
	}()
	return nil
}

func (im *Importer) answer(q question) (Status, error) {
	if q.What == askObeys {
		if q.Name != settings.Master && q.Name != settings.MasterState || im.Server.Config.Value(q.Name) != q.Value {
			return Status{}, errors.New("not yet")
		}
		return Status{}, nil
	}
	j, err := im.present()
	if err != nil {
		return Status{}, err
	}
	switch q.What {
	case askCheck:
		err = j.beginCheck()
	case askSwitch:
		err = j.switchOver()
	case askStop:
		j.stop()
	}
	return j.report(), err
}

// present returns this node's job, which may just be beginning.
func (im *Importer) present() (j *job, err error) {
	ours := false
	err = until(im.ctx, func() bool {
		m := im.master()
		j, ours = im.job.Load(), m != nil && m.Node == im.Server.Env.Topology.Load().Self
		return !ours || j != nil && j.master.ID == m.ID
	})
	if !ours {
		return nil, errNoImport
	}
	return j, err
}
