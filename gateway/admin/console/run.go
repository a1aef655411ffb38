package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	setupTimeout = 3 * time.Second
	runTimeout   = 30 * time.Second
)

// runRequest is a command sent from the console. It runs as an ordinary client command, with the user's permissions.
type runRequest struct {
	Line string   `json:"line"` // the command line as typed
	Args []string `json:"args"` // alternatively, the parsed arguments
	DB   int      `json:"db"`   // the database that the page has selected
	// Unlocked is set if the user has enabled write access in the console.
	Unlocked bool `json:"unlocked"`
	// Confirmed is set if the user has answered the question of an earlier runResult for this command.
	Confirmed bool `json:"confirmed"`

	user    *acl.User
	remote  string // the browser's address
	logText string // the text for the node's log; empty if the command modifies nothing
	echo    string // see runResult.Echo
}

// runResult is the response to a runRequest.
type runResult struct {
	// Echo is the typed line as the page may show it. It is empty if the line could not be examined.
	Echo string `json:"echo,omitempty"`

	Text   string `json:"text"`  // formatted like redis-cli
	Value  any    `json:"value"` // the reply as strings, numbers and lists; maps are flat lists of pairs
	Failed bool   `json:"failed"`
	Locked bool   `json:"locked"` // not executed, because the console is read-only or needs confirmation
	// Question is set if the command was not executed because the user must confirm it.
	Question *question `json:"question,omitempty"`
	// Selected is the new database after a successful SELECT. The page sends it as DB in its later requests.
	Selected *int `json:"selected,omitempty"`
}

// handleRun runs one command. Unless the console is unlocked, it runs only commands that modify nothing.
func (c *Console) handleRun(w http.ResponseWriter, r *http.Request) {
	req := runRequest{user: userOf(r), remote: r.RemoteAddr}
	release, err := c.runs.acquire(r.Context(), req.user.Name)
	if err != nil {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(failedResult("Not executed: " + err.Error())) // the client may have disconnected
		return
	}
	defer release()
	// The request is decoded only now, so that the slots also limit the memory that this takes.
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&req); err != nil {
		http.Error(w, "malformed command request", http.StatusBadRequest)
		return
	}
	result := c.execute(r.Context(), &req)
	result.Echo = req.echo
	// Renew the write deadline, which may have passed while the command was running.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	if req.logText != "" && !result.Failed {
		c.cfg.Log.Warn("write command executed from the console", "command", req.logText, "from", r.RemoteAddr,
			"user", req.user.Name, "db", req.DB)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // the client may have disconnected
}

func failedResult(text string) runResult { return runResult{Text: text, Failed: true} }

func (c *Console) execute(ctx context.Context, req *runRequest) runResult {
	args := make([][]byte, len(req.Args))
	for i, arg := range req.Args {
		args[i] = []byte(arg)
	}
	if len(args) == 0 {
		limits := resp.DefaultLimits()
		var parser resp.Parser
		var err *resp.ProtocolError
		// The leading space forces inline parsing.
		if args, _, err = parser.Next([]byte(" "+req.Line+"\n"), &limits); err != nil {
			req.echo = echoOfMalformed(c.cfg.Table, req.Line)
			return failedResult("Unbalanced quotes.")
		}
	}
	if len(args) == 0 {
		return runResult{}
	}
	info, resolveErr := c.cfg.Table.Resolve(args)
	req.logText, req.echo = logText(info, args), echoOf(c.cfg.Table, req.Line, info, args)
	switch {
	case info == nil:
		name, _ := unknownName(c.cfg.Table, args)
		return failedResult("ERR unknown command '" + name + "'")
	case info.FullName == "select":
		return c.selectDB(req, args)
	case needsConnection(info):
		return failedResult("Not executed: the console keeps no connection between commands, and runs each one " +
			"immediately. Use redis-cli for " + strings.ToUpper(strings.ReplaceAll(info.FullName, "|", " ")) + ".")
	case !req.Unlocked && mayModify(info, args):
		return runResult{Text: "Not executed: the console is read-only. Press u for 10 minutes of write access.",
			Failed: true, Locked: true}
	case info.FullName == "flushall" || info.FullName == "flushdb":
		return c.confirmFlush(req, info, args)
	case info.Flags&(command.Blocking|command.PubSub) != 0:
		return failedResult("The console cannot run blocking or streaming commands. Use redis-cli for " +
			strings.ToUpper(info.FullName))
	case mayRevealKeys(req.user, c.cfg.Table, info):
		return failedResult("The console runs " + strings.ToUpper(info.FullName) +
			" only for users who may read all keys, " +
			"because its reply can contain any key.")
	case !req.Confirmed && resolveErr == "" && req.user.MayRun(info, args):
		if q := c.questionFor(ctx, req, info, args); q != nil {
			q = q.about(c.watcher.status(ctx))
			return runResult{Text: "Not executed: it was not confirmed.", Failed: true, Locked: true, Question: q}
		}
	}
	return c.send(req, args)
}

// selectDB runs SELECT, which checks the index and the user's permission, and tells the page to keep the database.
func (c *Console) selectDB(req *runRequest, args [][]byte) runResult {
	result := c.send(req, args)
	if result.Failed { // The index may be missing.
		return result
	}
	if db, err := strconv.Atoi(string(args[1])); err == nil {
		result.Selected = &db
	}
	return result
}

// statelessConnectionCommands lists the commands in @connection that leave their own connection unchanged. A container
// command covers all of its subcommands.
var statelessConnectionCommands = map[string]bool{
	"ping": true, "echo": true, "command": true, "wait": true, "waitaof": true,
	"client|help": true, "client|id": true, "client|info": true, "client|getname": true, "client|getredir": true,
	"client|trackinginfo": true, "client|list": true, "client|kill": true, "client|unblock": true,
	"client|pause": true, "client|unpause": true,
}

// connectionModeCommands lists the commands of other categories that put their connection into a special mode.
var connectionModeCommands = map[string]bool{
	"monitor": true, "subscribe": true, "psubscribe": true, "ssubscribe": true, "script|debug": true,
	"sync": true, "psync": true, "replconf": true,
}

// needsConnection reports whether a command changes the state of its connection. The console cannot keep such state,
// because it opens a connection for each command, and the page may send its next command to another node. A command in
// @connection or @transaction is assumed to do so, so that a newly added one is refused rather than silently undone.
func needsConnection(info *command.Info) bool {
	if info.Categories()&(command.CatConnection|command.CatTransaction) == 0 {
		return connectionModeCommands[info.FullName]
	}
	container, _, _ := strings.Cut(info.FullName, "|")
	return !statelessConnectionCommands[info.FullName] && !statelessConnectionCommands[container]
}

// readOnlyAdminCommands lists the administrative commands that modify nothing.
var readOnlyAdminCommands = map[string]bool{
	"config|get": true, "slowlog|get": true, "slowlog|len": true, "client|list": true, "troupe|status": true,
	"troupe|stats": true, "commandlog|get": true, "commandlog|len": true,
	"acl|whoami": true, "acl|users": true, "acl|list": true, "acl|getuser": true, "acl|cat": true, "acl|dryrun": true,
	"acl|genpass":    true,
	"latency|latest": true, "latency|history": true, "latency|histogram": true, "latency|doctor": true, "role": true,
	"lastsave": true,
}

// mayModify reports whether a command may modify keys, settings, clients or the cluster.
func mayModify(info *command.Info, args [][]byte) bool {
	if info.FullName == "acl|log" {
		return len(args) > 2 && strings.EqualFold(string(args[2]), "reset")
	}
	const modifyingFlags = command.Write | command.Admin | command.NoScript | command.MayReplicate | command.Debugging
	return info.Flags&modifyingFlags != 0 && !readOnlyAdminCommands[info.FullName]
}

// logText returns the text to log for a modifying command, or "" for any other command. It omits the values of data
// commands.
func logText(info *command.Info, args [][]byte) string {
	if info == nil || !mayModify(info, args) {
		return ""
	}
	if info.Flags&command.Admin == 0 && len(args) > 2 {
		return stats.FormatCommand(info, args[:2]) + " …"
	}
	return stats.FormatCommand(info, args)
}

// confirmFlush runs FLUSHALL or FLUSHDB only if the last argument is the cluster's name, to prevent accidents.
func (c *Console) confirmFlush(req *runRequest, info *command.Info, args [][]byte) runResult {
	name := cmp.Or(c.cfg.Topology.Load().ClusterName, "troupe")
	if last := len(args) - 1; last > 0 && string(args[last]) == name {
		return c.send(req, args[:last])
	}
	first, last, scope := req.DB, req.DB, fmt.Sprint("database ", req.DB)
	if info.FullName == "flushall" {
		first, last, scope = 0, keyspace.Databases-1, "all databases"
	}
	return runResult{Failed: true, Locked: true,
		Text: fmt.Sprintf("Not executed yet: this deletes %s in %s. To confirm, type: %s %s",
			c.describeKeys(*req, first, last), scope, strings.ToUpper(info.Name), name)}
}

// describeKeys returns the number of keys in the databases from first to last, as in "3 keys". If they cannot be
// counted, for example because the user may not run DBSIZE, it returns "all keys".
func (c *Console) describeKeys(req runRequest, first, last int) string {
	var total int64
	for req.DB = first; req.DB <= last; req.DB++ {
		size, _ := c.send(&req, [][]byte{[]byte("dbsize")}).Value.(json.Number)
		n, err := size.Int64()
		if err != nil {
			return "all keys"
		}
		total += n
	}
	return health.Plural(strconv.FormatInt(total, 10), "key")
}

// send runs the command on this node, over a connection that is authenticated as the request's user.
func (c *Console) send(req *runRequest, args [][]byte) runResult {
	sock, err := c.cfg.Connect(req.user, req.remote, req.Line != "") // The page sends its own queries as Args.
	if err != nil {
		return failedResult("Cannot connect to this node: " + err.Error())
	}
	conn := client.NewConn(&limitedConn{sock, maxRunReply})
	defer conn.Close()
	for _, setup := range setupCommands(req.DB) {
		if v, err := conn.Do(setupTimeout, setup...); err != nil || v.Kind == client.Error {
			return failedResult("This node rejected the console's connection: " + string(v.Text))
		}
	}
	strs := make([]string, len(args))
	for i := range args {
		strs[i] = string(args[i])
	}
	v, err := conn.Do(runTimeout, strs...)
	if err != nil {
		return failedResult("No reply: " + err.Error())
	}
	redactReply(req.user, c.cfg.Table, args, &v)
	return runResult{
		Text: formatCLI(v), Value: jsonValue(v), Failed: v.Kind == client.Error || v.Kind == client.BlobError,
	}
}

func setupCommands(db int) [][]string {
	commands := [][]string{{"HELLO", "2", "SETNAME", "console"}} // every user may run HELLO
	if db != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(db)})
	}
	return commands
}

// maxExactDigits is the number of digits up to which JavaScript represents every integer exactly.
const maxExactDigits = 15

// jsonValue converts a reply to a value that can be encoded as JSON. A long integer, such as an index of an array,
// becomes a string.
func jsonValue(v client.Value) any {
	switch {
	case v.Nil || v.Kind == client.Null:
		return nil
	case v.IsAggregate():
		list := make([]any, len(v.Elems))
		for i := range v.Elems {
			list[i] = jsonValue(v.Elems[i])
		}
		return list
	case v.Kind == client.Int && len(v.Text) <= maxExactDigits || v.Kind == client.Double:
		return json.Number(v.Text)
	}
	return string(v.Text)
}
