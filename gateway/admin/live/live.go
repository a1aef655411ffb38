// Package live collects the commands or the published messages of all nodes for the console's Live screen.
//
// The node that serves the browser polls every node. The first poll opens a view on that node's stats.LiveTap, and each
// poll empties the view's buffer. A node closes a view that is no longer polled, so a view cannot outlive the node that
// opened it. Clients never wait for a view: it samples under load, and drops the lines that do not fit in its buffer.
package live

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command/acl"
)

const topic peer.Topic = 'V'

const (
	// pollTimeout is how long a poll waits for other nodes.
	pollTimeout = time.Second
	// idleTimeout is how long a node keeps a view open without a poll.
	idleTimeout = 5 * time.Second
)

// request asks a node for the lines of a view, or tells it to close the view.
type request struct {
	ID      string
	User    string
	Options stats.LiveOptions
	Close   bool
}

// response is one node's answer to a request.
type response struct {
	Lines          []Line
	Dropped, Ratio int64
	Opened         bool   // this request opened the view, so the node has no earlier lines
	Error          string // why the node has no view
}

// Line is a command or a message.
type Line struct {
	At     int64    `json:"at"` // Unix microseconds, by the clock of Node
	Node   string   `json:"node"`
	Client string   `json:"client"`
	DB     int      `json:"db"`
	Args   []string `json:"args"` // escaped as in MONITOR, without the enclosing quotes
}

// Update holds the cluster's lines since the previous poll.
type Update struct {
	Lines   []Line `json:"lines,omitempty"` // oldest first
	Dropped int64  `json:"dropped"`         // matching lines that did not fit in a buffer
	Ratio   int64  `json:"ratio"`           // the busiest node examined one in this many commands or messages
	// Missing names the nodes that may have lost an unknown number of lines, for example because they did not respond.
	Missing []string `json:"missing,omitempty"`
}

// Service serves a node's part of all live views, and opens new ones. It is safe for concurrent use.
type Service struct {
	tap       *stats.LiveTap
	peers     *peer.Network
	topology  *topology.Store
	admission *admission.Controller

	mu    sync.Mutex
	views map[string]*localView // by request.ID; the tap limits their number
}

// localView is this node's part of a view.
type localView struct {
	*stats.LiveView
	user *acl.User
	idle *time.Timer
}

// New returns a service without views. It must be called before peer connections are opened.
func New(tap *stats.LiveTap, peers *peer.Network, topo *topology.Store, controller *admission.Controller) *Service {
	s := &Service{tap: tap, peers: peers, topology: topo, admission: controller, views: map[string]*localView{}}
	peers.ListenUngated(topic, s.receive)
	return s
}

func (s *Service) receive(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	var req request
	if err := json.Unmarshal(content, &req); err != nil {
		return fmt.Errorf("malformed request for a live view: %w", err)
	}
	if respond == nil {
		return errors.New("a request for a live view must be a query")
	}
	go func() { respond(encode(s.serve(req))) }() // Formatting the lines would delay the event loop.
	return nil
}

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // Every field of a request or response can be encoded.
	}
	return text
}

// serve answers a request on this node.
func (s *Service) serve(req request) (resp response) {
	s.mu.Lock()
	defer s.mu.Unlock()
	user, v := s.admission.Limits().Users.Find(req.User), s.views[req.ID]
	// A change of permissions replaces the user, who may then no longer be allowed to see the buffered lines.
	if v != nil && (req.Close || v.user != user) {
		s.remove(req.ID, v)
		v = nil
	}
	switch {
	case req.Close:
		return resp
	case user == nil:
		return response{Error: "the user does not exist"}
	case v == nil:
		if err := s.open(req, user); err != nil {
			return response{Error: err.Error()}
		}
		return response{Opened: true}
	}
	v.idle.Reset(idleTimeout)
	var lines []stats.LiveLine
	lines, resp.Dropped, resp.Ratio = v.Take(time.Now())
	for _, l := range lines {
		line := Line{At: l.At.UnixMicro(), Client: l.Client, DB: l.DB}
		for _, arg := range l.Args.Args() {
			quoted := argbuf.AppendQuoted(nil, arg)
			line.Args = append(line.Args, string(quoted[1:len(quoted)-1]))
		}
		resp.Lines = append(resp.Lines, line)
	}
	return resp
}

// open opens this node's part of a view. The caller must hold s.mu.
func (s *Service) open(req request, user *acl.User) error {
	view, err := s.tap.Open(stats.NewViewer(s.peers.Table, user), req.Options)
	if err != nil {
		return err
	}
	v := &localView{LiveView: view, user: user}
	v.idle = time.AfterFunc(idleTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.remove(req.ID, v)
	})
	s.views[req.ID] = v
	return nil
}

// remove closes v, unless that has already happened. The caller must hold s.mu.
func (s *Service) remove(id string, v *localView) {
	if s.views[id] == v {
		v.idle.Stop()
		v.Close()
		delete(s.views, id)
	}
}

// View is a live view of the whole cluster. It is not safe for concurrent use.
type View struct {
	service *Service
	request request
	polled  bool
}

// NewView returns a view that shows what the named user may read. The first Poll starts it, and Close must end it. The
// caller checks that the user may run MONITOR or PSUBSCRIBE. See stats.LiveOptions for messages and words.
func (s *Service) NewView(user string, messages bool, words [][]byte) *View {
	options := stats.LiveOptions{Messages: messages, Words: words}
	// The nodes share the limit, so that the size of an update does not grow with the cluster.
	options.MaxLines = max(1, stats.MaxLiveLines/(1+len(s.peers.Peers())))
	return &View{service: s, request: request{ID: rand.Text(), User: user, Options: options}}
}

// Poll returns the lines since the previous call. It fails if this node cannot serve the view.
func (v *View) Poll(ctx context.Context) (Update, error) {
	s := v.service
	local := s.serve(v.request)
	if local.Error != "" {
		return Update{}, errors.New(local.Error)
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	topo, query := s.topology.Load(), encode(v.request)
	nodes := append([]topology.MemberNumber{topo.Self}, s.peers.Peers()...)
	responses, errs := make([]response, len(nodes)), make([]error, len(nodes))
	responses[0] = local
	var queries sync.WaitGroup
	for i := 1; i < len(nodes); i++ {
		queries.Go(func() {
			var text []byte
			text, errs[i] = peer.QueryAndWait(ctx, s.peers, nodes[i], topic, query)
			if errs[i] == nil {
				errs[i] = json.Unmarshal(text, &responses[i])
			}
		})
	}
	queries.Wait()

	update := Update{Ratio: 1}
	for i, resp := range responses {
		name := fmt.Sprint(nodes[i])
		if m := topo.Member(nodes[i]); m != nil {
			name = m.Name
		}
		if errs[i] != nil || resp.Error != "" || resp.Opened && v.polled {
			update.Missing = append(update.Missing, name)
		}
		for _, line := range resp.Lines {
			line.Node = name
			update.Lines = append(update.Lines, line)
		}
		update.Dropped, update.Ratio = update.Dropped+resp.Dropped, max(update.Ratio, resp.Ratio)
	}
	slices.SortStableFunc(update.Lines, func(a, b Line) int { return cmp.Compare(a.At, b.At) })
	v.polled = true
	return update, nil
}

// Close ends the view on all nodes, without waiting for the other ones.
func (v *View) Close() {
	s, req := v.service, request{ID: v.request.ID, Close: true}
	s.serve(req)
	for _, node := range s.peers.Peers() {
		// A node that misses the request closes the view after idleTimeout.
		s.peers.Query(node, topic, encode(req), func([]byte, bool) {})
	}
}
