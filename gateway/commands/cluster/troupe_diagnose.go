package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var troupeDiagnoseSpec = command.Spec{
	Name:       "diagnose",
	Number:     747,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Returns a node's settings, log, metrics and profiles as JSON, without secrets, keys or values",
	Complexity: "O(N), where N is the number of goroutines and log lines",
	Arity:      4,
	Flags:      troupeFlags | command.Loading,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node-number", Type: command.ArgInteger},
		{Name: "cpu-seconds", Type: command.ArgInteger},
	},
}

// troupeDiagnose implements TROUPE DIAGNOSE. It does not need quorum or shards, because it is used when they fail.
func (h *handlers) troupeDiagnose(s *session.Session, r *session.LocalCall) {
	seconds, ok := num.ParseInt(r.Args[3])
	if limit := int64(diagnostics.MaxCPUProfile.Seconds()); !ok || seconds < 0 || seconds > limit {
		r.Out.Error(reply.Error(fmt.Sprintf("ERR the CPU profile must last from 0 to %d seconds", limit)))
		return
	}
	node, err := diagnosedNode(s.Server.Topology.Load(), r.Args[2])
	request, report := permittedFiles(s, int(seconds))
	replyAsync(s, r, func(context.Context) (func(*reply.Writer), error) {
		if err != nil {
			return nil, err
		}
		collected, err := h.diagnostics.Collect(node, request)
		if err != nil {
			return nil, err
		}
		maps.Copy(report, collected)
		text, err := json.Marshal(report)
		return func(w *reply.Writer) { w.Bulk(text) }, err
	})
}

// diagnosedNode returns the member whose number is arg, or 0 for this node, which need not have joined a cluster.
func diagnosedNode(topo *topology.Topology, arg []byte) (topology.MemberNumber, error) {
	number, ok := num.ParseInt(arg)
	switch node := topology.MemberNumber(number); {
	case ok && (number == 0 || number == int64(topo.Self)):
		return 0, nil
	case !ok || int64(node) != number || topo.Member(node) == nil:
		return 0, errors.New("no node has this number")
	case topo.LacksCommand(node, troupeDiagnoseSpec.Number):
		return 0, errors.New("the node runs a version that cannot collect diagnostics")
	default:
		return node, nil
	}
}

// permittedFiles returns the request for the files that the session's user may get, and a report of those that are
// refused.
func permittedFiles(s *session.Session, cpuSeconds int) (diagnostics.Request, diagnostics.Report) {
	request, refused := diagnostics.Request{CPUSeconds: cpuSeconds}, diagnostics.Report{}
	for _, f := range diagnostics.Files {
		switch {
		case f.Name == diagnostics.CPUProfile && cpuSeconds == 0:
		case f.Requires == "" || mayRun(s, f.Requires):
			request.Files = append(request.Files, f.Name)
		default:
			refused[f.Name] = diagnostics.Result{Missing: "the user may not run " + f.Requires}
		}
	}
	return request, refused
}

// mayRun reports whether the session's user may run a command, such as "CONFIG SET", with any arguments.
func mayRun(s *session.Session, name string) bool {
	// The two additional arguments satisfy the arity of all commands that files require.
	args := append(bytes.Fields([]byte(name)), nil, nil)
	info, err := s.Server.Table.Resolve(args)
	return err == "" && s.User.MayRun(info, args)
}
