// Package explain implements the commands that describe a query: FT.PROFILE, FT.EXPLAIN and FT.EXPLAINCLI.
package explain

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/hybrid"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// profiledCall is the call.Call for FT.PROFILE. It runs another call with a work.Profile in each budget, which must
// not be nil, and collects the profiles of the nodes in an additional round.
type profiledCall struct {
	call.Call
	def                 *schema.Index
	env                 call.Env
	isHybrid, isLimited bool
	showsTimes          bool
	began, parsed       time.Duration // by the clock of this node
}

var profiledParsers = map[string]call.Parser{
	"SEARCH": call.ParseSearch, "AGGREGATE": pipeline.ParseAggregate, "HYBRID": hybrid.Parse,
}

// ParseProfile is the call.Parser of FT.PROFILE.
func ParseProfile(def *schema.Index, args [][]byte, env call.Env) (_ call.Call, err error) {
	s := option.Scanner{Args: args, Pos: 2}
	command, isLimited, hasQuery := s.Keyword(), s.Accept("LIMITED"), s.Accept("QUERY")
	switch {
	case profiledParsers[command] == nil:
		return nil, reply.Error("No `SEARCH`, `AGGREGATE`, or `HYBRID` provided")
	case !hasQuery:
		return nil, reply.Error("The QUERY keyword is expected")
	case s.Len() == 0:
		return nil, reply.Error("No query string provided")
	}
	c := &profiledCall{def: def, env: env, isHybrid: command == "HYBRID", isLimited: isLimited}
	c.showsTimes = call.NewOptions(def, env).Settings.ProfileClock
	c.began = env.Host.Elapsed()
	c.Call, err = profiledParsers[command](def, slices.Concat(args[:2], args[s.Pos:]), env)
	c.parsed = env.Host.Elapsed()
	if a, ok := c.Call.(*pipeline.Aggregate); ok && a.Cursor != nil {
		return nil, reply.Error("FT.PROFILE does not support cursor")
	}
	return c, err
}

// A request begins with one of these operations.
const (
	opServe       = iota // is followed by a request of the profiled call
	opReport             // asks for the node's profile, in the client's protocol
	opNamedReport        // also asks for the node's name
)

func (c *profiledCall) Coordinate(parts call.Parts, budget *work.Budget, out *reply.Writer) error {
	own := &section{Profile: work.Profile{Clock: c.env.Host}, started: c.env.Host.Elapsed()}
	network := timedParts{parts, &own.Profile, own.NewStage("Network")}
	previous := budget.SetProfile(&own.Profile)
	defer budget.SetProfile(previous)

	c.writeHeader(out)
	if err := c.Call.Coordinate(network, budget, out); err != nil {
		return err
	}
	own.total = parts.Elapsed()
	request := []byte{opReport}
	if parts.Len() > 1 {
		request[0] = opNamedReport
	}
	reports, err := parts.Round(slices.Repeat([][]byte{request}, parts.Len()))
	if err == nil {
		c.writeProfile(out, reports, own)
	}
	return err
}

// timedParts attributes the rounds of the profiled call to a stage, whose results are the responses.
type timedParts struct {
	call.Parts
	profile *work.Profile
	stage   *work.Stage
}

func (p timedParts) Round(requests [][]byte) ([][]byte, error) {
	wrapped, sent := make([][]byte, len(requests)), 0
	for i, request := range requests {
		if request != nil {
			wrapped[i], sent = append([]byte{opServe}, request...), sent+1
		}
	}
	defer p.profile.Begin(p.stage).End(sent)
	return p.Parts.Round(wrapped)
}

// section is the profile of the coordinator, or of one search on one node.
type section struct {
	work.Profile
	started, total time.Duration
	root           *index.ClauseProfile // nil on the coordinator
}

// profiledServer is both the server of a node, and the reader for the server of the profiled call.
type profiledServer struct {
	*profiledCall
	call.Reader
	inner    call.Server
	budget   *work.Budget
	sections []section // for each search; the first also has the stages that follow the searches
}

func (c *profiledCall) NewServer(r call.Reader) call.Server {
	empty := section{Profile: work.Profile{Clock: c.env.Host}, started: c.env.Host.Elapsed()}
	s := &profiledServer{profiledCall: c, Reader: r, sections: slices.Repeat([]section{empty}, len(c.Requests()))}
	s.inner = c.Call.NewServer(s)
	return s
}

func (s *profiledServer) Serve(request []byte, budget *work.Budget) ([]byte, error) {
	switch {
	case len(request) == 0:
		return nil, call.ErrMalformed
	case request[0] != opServe:
		return s.report(request[0] == opNamedReport), nil
	}
	s.budget = budget
	previous := budget.SetProfile(&s.sections[0].Profile)
	defer budget.SetProfile(previous)
	return s.inner.Serve(request[1:], budget)
}

func (s *profiledServer) Match(request int) (index.Result, error) {
	previous := s.budget.SetProfile(&s.sections[request].Profile)
	defer s.budget.SetProfile(previous)
	result, err := s.Reader.Match(request)
	s.sections[request].root = result.Profile
	return result, err
}
