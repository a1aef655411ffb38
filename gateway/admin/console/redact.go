package console

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// The console shows a user only the keys that the user may read. This is stricter than Redis, where SCAN and SLOWLOG
// reveal all key names to any user who may run them.

// nameScope returns the selectors whose keys' names the console shows. They allow the console itself, which requires
// INFO, or a command that lists keys or reads a value.
func nameScope(table *command.Table, u *acl.User) acl.Scope {
	var commands []*command.Info
	for _, info := range table.All() {
		readsValue := info.Flags&command.ReadOnly != 0 &&
			slices.ContainsFunc(info.Keys, func(k command.KeySpec) bool { return k.Access&command.Access != 0 })
		if readsValue || info.FullName == "info" || info.FullName == "scan" || info.FullName == "keys" {
			commands = append(commands, info)
		}
	}
	return u.ScopeOf(commands...)
}

// scopeOf returns the nameScope of a request's user.
func (c *Console) scopeOf(r *http.Request) acl.Scope { return nameScope(c.cfg.Table, userOf(r)) }

// filterReadable removes the elements of list whose key the user may not read.
func filterReadable[S ~[]T, T any](scope acl.Scope, list S, key func(T) string) S {
	return slices.DeleteFunc(list, func(v T) bool { return !scope.MayRead([]byte(key(v))) })
}

func readableKeys(scope acl.Scope, list []stats.HotKey) []stats.HotKey {
	return filterReadable(scope, list, func(k stats.HotKey) string { return k.Name })
}

// redactView returns a JSON-encoded view without the keys that the user may not read.
func redactView(scope acl.Scope, text []byte) []byte {
	if scope.MayReadAll() {
		return text
	}
	var v view
	_ = json.Unmarshal(text, &v) // text was marshaled from a view
	v.Hot = readableKeys(scope, v.Hot)
	for i := range v.Findings {
		redactFinding(scope, &v.Findings[i])
	}
	if v.Placement != nil {
		redactFinding(scope, v.Placement)
	}
	text, _ = json.Marshal(&v)
	return text
}

func redactFinding(scope acl.Scope, f *health.Finding) {
	if f.Key != "" && !scope.MayRead([]byte(f.Key)) {
		*f = health.Finding{Name: f.Name, Level: f.Level, Summary: f.Summary, Runbook: f.Runbook,
			Detail: "The key is hidden, because your user may not read it."}
	} else if f.Name == "import" { // the detail may quote a key or a command from the source
		f.Detail = "Details are shown only to users who may read all keys."
	}
}

// allowedKeylessCommands lists the commands without key arguments that a restricted user, one who may not read all
// keys, can run from the console. An entry is either a full command name or a container command, which covers all of
// its subcommands.
//
// The replies to these commands either contain no key names or are filtered by redactReply. Every other keyless command
// is refused, so that a newly added command cannot leak key names by default.
var allowedKeylessCommands = map[string]bool{
	"keys": true, "scan": true, "randomkey": true, "slowlog": true, "commandlog": true, "cluster": true,
	"ping": true, "echo": true, "time": true, "info": true, "dbsize": true, "select": true, "lolwut": true,
	"role":    true,
	"command": true, "config": true, "client": true, "latency": true, "sentinel": true, "lastsave": true, "wait": true,
	"save": true, "bgsave": true, "bgrewriteaof": true, "shutdown": true, "flushall": true, "flushdb": true,
	"swapdb":       true,
	"memory|stats": true, "memory|doctor": true, "memory|purge": true, "acl|whoami": true, "acl|cat": true,
	"acl|genpass":   true,
	"script|exists": true, "script|flush": true, "script|kill": true, "function|kill": true,
	"troupe|status": true, "troupe|drain": true, "troupe|remove": true, "troupe|move": true, "troupe|rebalance": true,
	"troupe|split": true, "troupe|recover": true, "troupe|resume": true,
}

// scriptCommands lists the scripting commands. A script can call KEYS, SCAN or RANDOMKEY and return the result in any
// form, so its reply cannot be filtered.
var scriptCommands = map[string]bool{
	"eval": true, "evalsha": true, "eval_ro": true, "evalsha_ro": true, "fcall": true, "fcall_ro": true,
}

// mayRevealKeys reports whether a command could reveal keys that the user may not read. A command with key arguments is
// safe unless it runs a script, because the node checks those arguments against the user's ACL rules. A command without
// any is safe only if it is a HELP subcommand or is in allowedKeylessCommands.
func mayRevealKeys(user *acl.User, table *command.Table, info *command.Info) bool {
	container, sub, _ := strings.Cut(info.FullName, "|")
	switch {
	case user.ValueScope(table, info).MayReadAll() || sub == "help":
		return false
	case scriptCommands[info.FullName]:
		return true
	}
	return len(info.Keys) == 0 && !allowedKeylessCommands[info.FullName] && !allowedKeylessCommands[container]
}

// redactReply filters a command's reply in place, removing the keys that the user may not read.
func redactReply(user *acl.User, table *command.Table, args [][]byte, v *client.Value) {
	info, _ := table.Resolve(args)
	if info == nil {
		return
	}
	scope, values := nameScope(table, user), user.ValueScope(table, info)
	if values.MayReadAll() {
		return
	}
	if info.FullName == "randomkey" && v.Kind == client.Bulk && !scope.MayRead(v.Text) {
		*v = client.Value{Kind: client.Bulk, Nil: true}
	}
	if !v.IsAggregate() {
		return
	}
	name := func(key client.Value) string { return string(key.Text) }
	switch info.FullName {
	case "keys", "cluster|getkeysinslot":
		v.Elems = filterReadable(scope, v.Elems, name)
	case "scan", "clusterscan":
		v.Elems[1].Elems = filterReadable(scope, v.Elems[1].Elems, name)
	case "slowlog|get", "commandlog|get":
		const argsIndex = 3 // position of the arguments in a SLOWLOG entry
		v.Elems = slices.DeleteFunc(v.Elems, func(e client.Value) bool {
			return !mayShowSlowlogEntry(values, table, e.Elems[argsIndex].Elems)
		})
	}
}

// mayShowSlowlogEntry reports whether a SLOWLOG entry may be shown to the user. The entry's command must have at least
// one key, and the user must be allowed to read every key that appears in the entry.
func mayShowSlowlogEntry(scope acl.Scope, table *command.Table, elems []client.Value) bool {
	args := make([][]byte, len(elems))
	for i := range elems {
		args[i] = elems[i].Text
	}
	info, err := table.Resolve(args)
	if err != "" || scriptCommands[info.FullName] || info.Name == "sort" || info.Name == "sort_ro" {
		return false // scripts and SORT patterns can refer to keys that the key specs do not cover
	}
	truncated := bytes.HasSuffix(args[len(args)-1], []byte(" more arguments)"))
	if truncated && info.Flags&command.MovableKeys != 0 {
		return false // the key positions depend on arguments that SLOWLOG truncated
	}
	keys, keysErr := command.Keys(info, args, nil)
	return keysErr == nil && len(keys) > 0 && !slices.ContainsFunc(keys, func(k command.KeyPos) bool {
		isTruncationNote := k.Pos == len(args)-1 && len(keys) > 1 && truncated
		return !isTruncationNote && !scope.MayRead(args[k.Pos])
	})
}
