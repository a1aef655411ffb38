package commands

import (
	"bytes"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

// describer returns the arguments to record for a command, without its name and without secrets. args is the whole
// command, which has the right number of arguments but may be invalid otherwise. audited is false if the command
// is not recorded with these arguments.
type describer func(cmd *command.Info, args [][]byte) (shown []string, audited bool)

// auditedCommands maps the full name of each local command that is recorded to its describer. FUNCTION DELETE and
// FUNCTION FLUSH record themselves; see scripting.RemovalCommands.
var auditedCommands = map[string]describer{
	"config|set":     describeArgs,
	"config|rewrite": describeArgs,
	"ft.config":      describeSearchConfig,
	"troupe|unset":   describeArgs,

	"acl|setuser": describeUser,
	"acl|deluser": describeVerbatim,
	"acl|load":    describeArgs,
	"acl|save":    describeArgs,

	"function|load":    describeLibrary,
	"function|restore": describePayload,

	"cluster|forget":          describeArgs,
	"shutdown":                describeArgs,
	"troupe|acknowledge-loss": describeArgs,
	"troupe|drain":            describeArgs,
	"troupe|key-pattern":      describeActions("add", "remove"),
	"troupe|move":             describeArgs,
	"troupe|rebalance":        describeArgs,
	"troupe|recover":          describeArgs,
	"troupe|remove":           describeArgs,
	"troupe|resume":           describeArgs,
	"troupe|split":            describeArgs,
	"troupe|stop":             describeArgs,

	"psync":          describeArgs,
	"sync":           describeArgs,
	"replicaof":      describeArgs,
	"slaveof":        describeArgs,
	"troupe|backup":  describeArgs,
	"troupe|import":  describeActions("start", "files", "cancel", "switch", "stop", "merged"),
	"troupe|standby": describeActions("start", "promote", "reset"),
}

// auditCommands makes log record the commands in auditedCommands, which must have been registered.
//
// A command that fails is not recorded, unless it may still take effect. It has changed nothing, and its arguments may
// have a secret where none is expected. SHUTDOWN is recorded when it begins, because it replies only if it fails.
func auditCommands(srv *session.Server, log *audit.Log) {
	for name, describe := range auditedCommands {
		srv.Observe(name, func(s *session.Session, r *session.LocalCall) func([]byte) {
			args, audited := describe(r.Cmd, r.Args)
			if !audited {
				return nil
			}
			e := audit.Entry{Action: name, Args: args, User: s.User.Name, Addr: s.Conn.Remote}
			return func(reply []byte) {
				failed := bytes.HasPrefix(reply, []byte("-"))
				e.OutcomeUnknown = failed && bytes.Contains(reply, []byte(session.MayStillTakeEffect))
				if !failed || e.OutcomeUnknown {
					log.Record(e)
				}
			}
		})
	}
}

// describeVerbatim describes a command that takes no secrets.
func describeVerbatim(cmd *command.Info, args [][]byte) (shown []string, audited bool) {
	if cmd.Parent != nil {
		args = args[1:]
	}
	for _, arg := range args[1:] {
		shown = append(shown, string(arg))
	}
	return shown, true
}

// describeArgs omits what the slow log omits, and the credentials in URLs.
func describeArgs(cmd *command.Info, args [][]byte) ([]string, bool) {
	shown, _ := describeVerbatim(cmd, stats.Redacted(cmd, args))
	for i := range shown {
		shown[i] = audit.RedactURL(shown[i])
	}
	return shown, true
}

// describeActions returns the describer of a subcommand whose first argument is an action, and whose other arguments
// have secrets only in URLs. Only the given actions are recorded.
func describeActions(actions ...string) describer {
	return func(cmd *command.Info, args [][]byte) ([]string, bool) {
		if !slices.ContainsFunc(actions, func(a string) bool { return bytes.EqualFold(args[2], []byte(a)) }) {
			return nil, false
		}
		shown, _ := describeVerbatim(cmd, args)
		for i := range shown {
			shown[i] = audit.RedactURL(shown[i])
		}
		return shown, true
	}
}

// describeSearchConfig describes FT.CONFIG SET.
func describeSearchConfig(cmd *command.Info, args [][]byte) ([]string, bool) {
	shown, _ := describeVerbatim(cmd, args)
	return shown, strings.EqualFold(shown[0], "set")
}

// describeUser describes ACL SETUSER.
func describeUser(_ *command.Info, args [][]byte) ([]string, bool) {
	shown := []string{string(args[2])}
	for _, rule := range args[3:] {
		shown = append(shown, audit.RedactRule(string(rule)))
	}
	return shown, true
}

// describeLibrary describes FUNCTION LOAD, with the library's name in place of its code, which may contain anything.
func describeLibrary(cmd *command.Info, args [][]byte) ([]string, bool) {
	last := len(args) - 1
	shown, _ := describeVerbatim(cmd, args[:last])
	name, _ := script.LibraryName(string(args[last])) // The command fails if there is no name.
	return append(shown, strings.Clone(name)), true
}

// describePayload describes FUNCTION RESTORE without its payload.
func describePayload(cmd *command.Info, args [][]byte) ([]string, bool) {
	return describeVerbatim(cmd, slices.Concat(args[:2], args[3:]))
}
