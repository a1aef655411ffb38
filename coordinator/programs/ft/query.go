package ft

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/explain"
	"github.com/troupedb/troupe/shard/search/hybrid"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/spelling"
	"github.com/troupedb/troupe/shard/search/work"
)

// This file runs the commands that read an index; see docs/internals/search.md.

// parsers holds the parser of each command that is a call.Call, for the nodes that are sent such a command.
var parsers = map[string]call.Parser{
	searchSpec.Name:     call.ParseSearch,
	explainSpec.Name:    explain.Parse,
	explainCLISpec.Name: explain.ParseCLI,
	profileSpec.Name:    explain.ParseProfile,
	hybridSpec.Name:     hybrid.Parse,
	aggregateSpec.Name:  pipeline.ParseAggregate,
	tagValuesSpec.Name:  call.ParseTagValues,
	spellCheckSpec.Name: spelling.Parse,
}

const (
	// maxUnlockedTries is the number of snapshots that a query tries before it locks all keys.
	maxUnlockedTries = 3
	// maxTries also counts the tries under that lock, which fail only if shards are moving.
	maxTries = 8
	// maxInlineQueryBytes limits the size of a command that an event loop parses, which takes up to a few milliseconds.
	maxInlineQueryBytes = 32 << 10
)

// query is one run of a command that reads an index.
type query struct {
	t     *saga.Tx
	node  *search.Node
	parse call.Parser // nil for FT.INFO
	// useInfo receives the result if parse is nil.
	useInfo func(*schema.Index, *call.Info)
	began   time.Duration

	settings *call.Settings
	layout   *search.Layout
	target   search.Target
}

func newQuery(t *saga.Tx, parse call.Parser) *query {
	q := &query{t: t, node: t.Env().Shards.Search, parse: parse, began: t.Env().Clock.Elapsed()}
	q.settings, q.layout = q.node.Settings.Load(), q.node.Layout(t.Mode().Topology())
	q.target = search.Target{Index: string(t.Args[1]), Era: q.layout.Era, InfoOnly: parse == nil}
	return q
}

// runQuery is the program of FT.INFO and of the commands in parsers.
func runQuery(t *saga.Tx) { runQueryWith(t, parsers[t.Cmd.Name]) }

// runQueryWith is like runQuery, but the coordinator uses the given parser. It must agree with the one in parsers,
// apart from call.Call.Coordinate.
func runQueryWith(t *saga.Tx, parse call.Parser) {
	q := newQuery(t, parse)
	if parse == nil {
		q.useInfo = func(def *schema.Index, info *call.Info) { info.Write(t.Out, def, q.settings) }
	}
	err := q.run()
	if err == nil {
		return
	}
	switch text := errorReply(err); {
	case strings.HasSuffix(string(text), reply.Undone):
		t.AbortAtLimit(text)
	case t.Nested && (text == saga.ErrDown || strings.HasPrefix(string(text), search.BackfillPrefix)):
		t.AbortAtLimit(text + reply.Undone) // Clients retry after these errors, so no other command may take effect.
	default:
		t.Out.Error(text)
	}
}

// run writes the reply, unless it returns an error.
func (q *query) run() error {
	t := q.t
	if argbuf.Size(t.Args) > maxInlineQueryBytes {
		t.Mode().RestartIfOnEventLoop()
		t.Mode().RestartIfInterleaved()
		t.Reserve(parsingBytes(t.Args))
	}
	if q.layout.IsLocal && !t.Nested && !t.Mode().Coordinated() {
		if err := q.try(q.runInline); !isTransient(err) {
			return err
		}
	}
	t.Mode().RestartIfInline()
	nodes := newNodes(q)
	for tries := range maxTries {
		if t.Nested || tries >= maxUnlockedTries {
			q.lockAllKeys()
		}
		err := q.try(nodes.run)
		switch {
		case !isTransient(err):
			return err
		case errors.Is(err, search.ErrSlow):
			t.Mode().RestartIfInterleaved()
		case q.target.Locked && errors.Is(err, search.ErrDefinitionsDiffer): // No change of them is in progress.
			Reconcile(t)
		}
	}
	return saga.ErrDown
}

// parsingBytes estimates the memory for parsing a command. Each clause, operand or step of a path needs a separator.
func parsingBytes(args [][]byte) int {
	const bytesPerClause, maxClauses, bytesPerArgument = 384, 1 << 16, 64
	separators := 0
	for _, arg := range args {
		for _, c := range arg {
			if c < utf8.RuneSelf && !unicode.IsLetter(rune(c)) && !unicode.IsDigit(rune(c)) {
				separators++
			}
		}
	}
	return argbuf.Size(args) + len(args)*bytesPerArgument + min(separators, maxClauses)*bytesPerClause
}

// try calls run, and discards its output if it fails.
func (q *query) try(run func() error) error {
	out := q.t.Out
	start := len(out.Buf)
	err := run()
	if err != nil && !out.Exceeded() {
		out.Buf = out.Buf[:start]
	}
	return err
}

// transientErrors holds the errors that are not meant for clients.
var transientErrors = []error{
	search.ErrOutdated, search.ErrDefinitionsDiffer, search.ErrNotReady, search.ErrInDoubt, search.ErrSlow,
}

func isTransient(err error) bool { return slices.Contains(transientErrors, err) }

// lockAllKeys locks all shards, and makes their indexes show the changes of the transaction.
func (q *query) lockAllKeys() {
	t := q.t
	t.Mode().RestartIfInterleaved()
	steps, cmd, args := t.Steps(t.Shards()), t.Find("~exposechanges"), t.StepArgs(nil)
	for i := range steps {
		steps[i] = saga.Step{Cmd: cmd, Args: args, Shard: i}
	}
	t.Do(steps)
	q.target.Locked = true
}

// prepare checks that the user may read the index, which is nil if it does not exist, and parses the command. The call
// is nil for FT.INFO.
func (q *query) prepare(def *schema.Index, table *keyspace.Definitions) (c call.Call, err error) {
	switch {
	case def == nil && slices.Contains([]string{searchSpec.Name, aggregateSpec.Name, hybridSpec.Name}, q.t.Cmd.Name):
		return nil, option.Errorf("No such index %s", q.target.Index)
	case def == nil:
		return nil, option.Errorf("%s: no such index", q.target.Index)
	}
	if err := CheckRead(q.t, def); err != nil || q.parse == nil {
		return nil, err
	}
	env := call.Env{Settings: q.settings, RESP3: q.t.Out.Proto == reply.RESP3, Host: host{q.t.Env()}}
	env.Definitions = table
	return q.parse(def, q.t.Args, env)
}

// Elapsed implements call.Parts.
func (q *query) Elapsed() time.Duration { return q.t.Env().Clock.Elapsed() - q.began }

// runInline runs the query without steps, on a node that serves all shards.
func (q *query) runInline() error {
	t, local := q.t, &localPart{query: q}
	s := q.node.NewSearch(local, q.target)
	defer s.End()
	defer t.Mode().DependOnLog()
	if err := s.Begin(); err != nil {
		return err
	}
	def, _ := s.Definition()
	c, err := q.prepare(def, s.Definitions())
	if err != nil {
		return err
	}
	if c == nil {
		info, err := s.Info()
		q.useInfo(def, &info)
		return err
	}
	statistics, err := s.Plan(c, t.Call.Now)
	if err == nil {
		err = s.ReadAt(s.Version(), t.Call.Now, statistics)
	}
	if err != nil {
		return err
	}
	s.CountQuery()
	local.server, local.budget = c.NewServer(s), s.Budget()
	return c.Coordinate(local, local.budget, t.Out)
}

// localPart implements call.Parts and search.Caller for an inline query.
type localPart struct {
	*query
	server call.Server
	budget *work.Budget
}

func (p *localPart) Detach()                { p.t.Mode().RestartIfInline() }
func (p *localPart) Ended() <-chan struct{} { return nil }
func (p *localPart) Len() int               { return 1 }

func (p *localPart) Round(requests [][]byte) (responses [][]byte, err error) {
	responses = make([][]byte, 1)
	if requests[0] != nil {
		responses[0], err = p.server.Serve(requests[0], p.budget)
	}
	return responses, err
}
