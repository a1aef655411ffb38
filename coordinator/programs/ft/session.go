package ft

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/coordinator/nodestep"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search"
	"github.com/troupedb/troupe/shard/search/call"
)

// session runs a node's share of the queries of one attempt. There are several only in a batch.
type session struct {
	env     *saga.Env
	attempt *nodestep.Attempt
	queries map[string]*nodeQuery // by ID
}

// nodeQuery is a node's share of one query.
type nodeQuery struct {
	host   host
	search *search.Search
	call   call.Call   // nil unless the query has been planned
	server call.Server // nil until the snapshot has arrived
}

// NewSession returns a session for the node steps of queries.
func NewSession(env *saga.Env, attempt *nodestep.Attempt) nodestep.Session {
	return &session{env: env, attempt: attempt, queries: map[string]*nodeQuery{}}
}

// Close implements nodestep.Session.
func (s *session) Close() {
	for _, q := range s.queries {
		q.search.End()
	}
}

// Step implements nodestep.Session; see nodeStepSpec.
func (s *session) Step(args [][]byte, out *reply.Writer) engine.TaskResult {
	var response []byte
	var err error = call.ErrMalformed
	switch {
	case len(args) >= 6 && bytes.Equal(args[2], beginStep):
		response, err = s.begin(string(args[1]), args[3], args[4:])
	case len(args) == 5 && s.queries[string(args[1])] != nil:
		response, err = s.queries[string(args[1])].serve(args[3], args[4])
	}
	switch {
	case errors.Is(err, search.ErrNotReady):
		return engine.Rejected
	case errors.Is(err, search.ErrInDoubt):
		return engine.InDoubt
	}
	writeStepReply(out, response, err)
	return engine.Ran
}

// begin starts a query, and ends any earlier one with the same ID. args is the client's command.
func (s *session) begin(id string, request []byte, args [][]byte) ([]byte, error) {
	req, err := decodeBeginRequest(request)
	if err != nil {
		return nil, err
	}
	if earlier := s.queries[id]; earlier != nil {
		earlier.search.End()
	}
	if argbuf.Size(args) > maxInlineQueryBytes {
		s.attempt.Detach()
	}
	target := search.Target{
		Index: string(args[1]), Era: req.era, Locked: req.locked, Batched: req.batched,
		InfoOnly: parsers[req.command] == nil,
	}
	q := &nodeQuery{host: host{s.env}, search: s.env.Shards.Search.NewSearch(s.attempt, target)}
	s.queries[id] = q
	err = q.search.Begin()
	p := pinned{snapshot: snapshot{version: q.search.Version(), now: s.env.Clock.UnixMilli()}}
	binary.LittleEndian.PutUint64(p.digest[:], q.search.Digest())
	def, encoded := q.search.Definition()
	if err == nil && def != nil {
		err = q.plan(&req, args, &p)
	}
	if isTransient(err) {
		return nil, err
	}
	if err != nil {
		p.failure = errorReply(err)
	}
	if req.isFirst {
		p.definition = []byte(encoded)
	}
	return p.append(nil), nil
}

// plan adds the statistics of a call to p, or the description of the index for FT.INFO.
func (q *nodeQuery) plan(req *beginRequest, args [][]byte, p *pinned) error {
	parse := parsers[req.command]
	if parse == nil {
		info, err := q.search.Info()
		p.info = info.Append(nil)
		return err
	}
	if argbuf.Size(args) > maxInlineQueryBytes {
		if err := q.search.Reserve(parsingBytes(args)); err != nil {
			return err
		}
	}
	def, _ := q.search.Definition()
	env := call.Env{Settings: req.settings, RESP3: req.resp3, Host: q.host, Definitions: q.search.Definitions()}
	c, err := parse(def, args, env)
	if err != nil {
		return err
	}
	if req.isFirst {
		q.search.CountQuery()
	}
	q.call = c
	p.statistics, err = q.search.Plan(c, p.now)
	return err
}

func (q *nodeQuery) serve(encodedSnapshot, request []byte) ([]byte, error) {
	if q.server == nil {
		s, err := decodeSnapshot(encodedSnapshot)
		if err != nil || q.call == nil || len(s.statistics) != len(q.call.Requests()) {
			return nil, call.ErrMalformed
		}
		if err := q.search.ReadAt(s.version, s.now, s.statistics); err != nil {
			return nil, err
		}
		q.server = q.call.NewServer(q.search)
	}
	return q.server.Serve(request, q.search.Budget())
}
