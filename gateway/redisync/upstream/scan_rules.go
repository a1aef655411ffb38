package upstream

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// DUMP omits the rules of a time series, so a scanner reads them with TS.INFO whenever it has copied a series. Its
// snapshot has no rules, and the first check adds them.

// moduleType returns the type of a module's value, or "" for any other key.
func (k dumpedKey) moduleType() string {
	if len(k.payload) == 0 || k.payload[0] != codec.TypeModule {
		return ""
	}
	return codec.ModuleName(codec.NewPayloadDecoder(k.payload[1:], 0, false).Length())
}

func (k dumpedKey) isSeries() bool { return k.moduleType() == typeSeries }

// copyRules completes the copies of the given series. It also copies the other ends of their rules, which can change
// without a notification, and returns the size of those values. The caller must hold s.copying.
func (s *scanner) copyRules(conn *checkConn, db int, series []string) (bytes int, err error) {
	others, err := s.copyLinks(conn, db, series)
	if err != nil {
		return 0, err
	}
	others, bytes, err = s.copyValues(conn, db, others)
	if err == nil {
		_, err = s.copyLinks(conn, db, others)
	}
	return bytes, err
}

// copyLinks gives series their own ends of the source's rules, and returns the other keys that those rules name.
func (s *scanner) copyLinks(conn *checkConn, db int, series []string) (others []string, err error) {
	requests := make([]request, len(series))
	for i, key := range series {
		requests[i] = request{"TS.INFO", key}
	}
	replies, err := conn.doGroups([][]request{requests})
	if err != nil {
		return nil, err
	}
	var steps []request
	named := map[string]bool{}
	for i, key := range series {
		info := replyFields(replies[0][i])
		if source, ok := sourceOf(info); ok {
			steps, named[source] = append(steps, request{"~tssetsource", key, source}), true
		}
		rules := rulesOf(info)
		if len(rules) > timeseries.MaxRules {
			return nil, fatalError{fmt.Errorf("%.100q has more than %d rules", key, timeseries.MaxRules)}
		}
		for _, r := range rules {
			named[r.destination] = true
			steps = append(steps, request{
				"~tsloadrule", key, r.destination, "AGGREGATION", r.aggregation, itoa(r.duration), itoa(r.alignment),
			})
		}
	}
	for _, key := range series {
		delete(named, key)
	}
	others = slices.DeleteFunc(slices.Collect(maps.Keys(named)), func(k string) bool { return s.isUnowned([]byte(k)) })
	return others, s.loadRules(db, steps)
}

// loadRules runs ~loadrules, unless there are no steps.
func (s *scanner) loadRules(db int, steps []request) error {
	if len(steps) == 0 {
		return nil
	}
	if err := s.job.awaitActive(s.ctx); err != nil {
		return err
	}
	args := [][]byte{num.AppendInt(nil, int64(db))}
	for _, step := range steps {
		var packed argbuf.Packed
		for _, arg := range step {
			packed = packed.AddOne([]byte(arg))
		}
		args = append(args, packed)
	}
	if err := s.job.Server.RunProgram(s.job.Importer.ctx, loadRulesSpec.Name, args...); err != nil {
		return classifyError(fmt.Errorf("cannot copy the rules of time series: %w", err))
	}
	return awaitLog(s.ctx, s.job.Server)
}

// loadRulesSpec describes ~loadrules <database> <step>..., where each step is its packed name, key and arguments.
var loadRulesSpec = command.Spec{
	Name: "~loadrules", Number: 893, Group: command.GroupServer, Arity: -3,
	Flags: command.Write | command.Internal, Route: command.RouteSaga,
}

func runLoadRules(t *saga.Tx) {
	db, _ := num.ParseInt(t.Args[1])
	t.DB = int(db)
	var steps []saga.Step
	for _, packed := range t.Args[2:] {
		args := argbuf.Packed(packed).Args()
		steps = append(steps, saga.Step{Cmd: t.Find(string(args[0])), Args: args, Key: 1})
	}
	t.Do(steps)
	for i := range steps {
		// A series may have expired since it was copied.
		if v, _ := reply.Parse(steps[i].Reply); v.IsError() && reply.Error(v.Bulk) != timeseries.ErrNoKey {
			t.Out.Error(reply.Error(v.Bulk))
			return
		}
	}
	t.Out.OK()
}
