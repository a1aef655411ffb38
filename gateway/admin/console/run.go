package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

const (
	setupTimeout = 3 * time.Second
	runTimeout   = 30 * time.Second
)

// order is a command that the page sends. It runs as a client's would, so it can do what a client can do.
type runRequest struct {
	Line  string   `json:"line"`  // as a person types it
	Words []string `json:"words"` // or as words
	DB    int      `json:"db"`
	// Unlocked: the page was unlocked, so it may change things.
	Unlocked bool `json:"unlocked"`

	user      *acl.User
	remote    string // the browser's address
	auditText string // the command as the log shows it, "": it changes nothing
}

// outcome is what came of it.
type runResult struct {
	Text   string `json:"text"`  // as redis-cli shows it
	Value  any    `json:"value"` // the reply: strings, numbers, lists; maps are lists of pairs
	Failed bool   `json:"failed"`
	Locked bool   `json:"locked"` // it was not done, as the page is read only
}

// run runs one command. Without being unlocked it runs only what changes nothing.
func (c *Console) handleRun(w http.ResponseWriter, r *http.Request) {
	o := runRequest{user: userOf(r), remote: r.RemoteAddr}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&o); err != nil {
		http.Error(w, "this is no command", http.StatusBadRequest)
		return
	}
	release, err := c.runs.acquire(r.Context(), o.user.Name)
	if err != nil {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(failed("Not done: " + err.Error())) // the client may have gone
		return
	}
	defer release()
	out := c.execute(&o)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // the command may have taken longer
	if o.auditText != "" && !out.Failed {
		c.cfg.Log.Warn("somebody has changed something on the page", "command", o.auditText, "from", r.RemoteAddr, "user", o.user.Name)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out) // who asked may have gone
}

func failed(text string) runResult { return runResult{Text: text, Failed: true} }

func (c *Console) execute(o *runRequest) runResult {
	args := make([][]byte, len(o.Words))
	for i, word := range o.Words {
		args[i] = []byte(word)
	}
	if len(args) == 0 {
		limits := resp.DefaultLimits()
		var parser resp.Parser
		var err *resp.ProtocolError
		if args, _, err = parser.Next([]byte(" "+o.Line+"\n"), &limits); err != nil { // the space: a line is never a multibulk
			return failed("The quotes in this line do not match.")
		}
	}
	if len(args) == 0 {
		return runResult{}
	}
	info, why := c.cfg.Server.Table.Resolve(args)
	o.auditText = auditText(info, args)
	switch {
	case info == nil:
		return failed(string(why))
	case !o.Unlocked && mayModify(info):
		return runResult{Text: "Not done: this page is read only. Press u to unlock it for 10 minutes.", Failed: true, Locked: true}
	case info.FullName == "flushall" || info.FullName == "flushdb":
		return c.confirmFlush(o, info, args)
	case info.Flags&(command.Blocking|command.PubSub) != 0 || info.FullName == "monitor":
		return failed("This page cannot wait for what comes later: use redis-cli for " + strings.ToUpper(info.FullName))
	case mayReveal(o.user, info):
		return failed("The console runs " + strings.ToUpper(info.FullName) + " only for users who may read all keys, " +
			"because its reply can contain any key.")
	}
	return c.send(o, args)
}

// harmless are commands for administrators that change nothing.
var readOnlyAdminCommands = map[string]bool{
	"config|get": true, "slowlog|get": true, "slowlog|len": true, "client|list": true, "troupe|status": true, "troupe|stats": true,
	"acl|whoami": true, "acl|users": true, "acl|list": true, "acl|getuser": true, "acl|cat": true, "acl|dryrun": true, "acl|genpass": true,
	"latency|latest": true, "latency|history": true, "latency|histogram": true, "latency|doctor": true, "role": true, "lastsave": true,
}

// changes tells whether a command may change keys, settings, clients or the cluster.
func mayModify(info *command.Info) bool {
	const may = command.Write | command.Admin | command.NoScript | command.MayReplicate | command.Debugging
	return info.Flags&may != 0 && !readOnlyAdminCommands[info.FullName]
}

// forLog returns what the log says of a command that changes something, else "". Values are no matter for a log.
func auditText(info *command.Info, args [][]byte) string {
	if info == nil || !mayModify(info) {
		return ""
	}
	if info.Flags&command.Admin == 0 && len(args) > 2 {
		return session.LogLine(info, args[:2]) + " …"
	}
	return session.LogLine(info, args)
}

// flush deletes all keys only if the cluster's name is there as the last word: nobody types that by accident.
func (c *Console) confirmFlush(o *runRequest, info *command.Info, args [][]byte) runResult {
	d := c.cfg.Server.Env.Topology.Load()
	name := cmp.Or(d.ClusterName, "troupe")
	if last := len(args) - 1; string(args[last]) == name {
		return c.send(o, args[:last])
	}
	keys := c.send(o, [][]byte{[]byte("dbsize")}).Text
	return runResult{Failed: true, Locked: true, Text: fmt.Sprintf("Not done yet: this deletes %s on %d shards. To do it, type: %s %s",
		health.Plural(strings.TrimPrefix(keys, "(integer) "), "key"), len(d.Assignments), strings.ToUpper(info.Name), name)}
}

// ask sends the command to this node, as a client that is logged in as the order's user.
func (c *Console) send(o *runRequest, args [][]byte) runResult {
	sock, err := c.cfg.Connect(c.cfg.Server.Ports.Plain.OpenerAs(o.user, o.remote))
	if err != nil {
		return failed("This node does not take connections: " + err.Error())
	}
	conn := client.NewConn(&limitedConn{sock, maxRunReply})
	defer conn.Close()
	for _, first := range setupCommands(o.DB) {
		if v, err := conn.Do(setupTimeout, first...); err != nil || v.Kind == client.Error {
			return failed("This node does not let its own page in: " + string(v.Text))
		}
	}
	strs := make([]string, len(args))
	for i := range args {
		strs[i] = string(args[i])
	}
	v, err := conn.Do(runTimeout, strs...)
	if err != nil {
		return failed("No answer: " + err.Error())
	}
	redactReply(o.user, c.cfg.Server.Table, args, &v)
	return runResult{Text: formatCLI(v), Value: jsonValue(v), Failed: v.Kind == client.Error || v.Kind == client.BlobError}
}

func setupCommands(db int) [][]string {
	commands := [][]string{{"HELLO", "2", "SETNAME", "console"}} // every user may say that
	if db != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(db)})
	}
	return commands
}

// plain is a reply as JSON has it.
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
	case v.Kind == client.Int || v.Kind == client.Double:
		return json.Number(v.Text)
	}
	return string(v.Text)
}
