package sequences

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// replyTimeout is far longer than any command in a sequence takes.
const replyTimeout = 20 * time.Second

// An Arg is a command argument as described by COMMAND DOCS.
type Arg struct {
	Name, Type, Token string
	Optional          bool
	Multiple          bool // the argument may be repeated
	MultipleToken     bool // the token is repeated with the argument
	Args              []Arg
}

// A Command describes the syntax of one command or subcommand.
type Command struct {
	Name   string   // lower case, such as "xgroup create"
	Tokens []string // the name as a client sends it, in upper case
	Group  string
	Args   []Arg
}

// A Grammar lists the commands of a server, sorted by name.
type Grammar []Command

// dataGroups lists the command groups that sequences are generated from.
var dataGroups = []string{
	"string", "bitmap", "list", "set", "sorted-set", "hash", "geo", "hyperloglog", "stream", "array", "generic",
}

// ReadGrammar builds a Grammar from the COMMAND DOCS of the server at addr.
func ReadGrammar(addr string) (Grammar, error) {
	c, err := client.Dial(addr, replyTimeout)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	docs, err := c.Do(replyTimeout, "COMMAND", "DOCS")
	if err != nil {
		return nil, err
	}
	g := appendCommands(nil, docs)
	if len(g) == 0 {
		return nil, fmt.Errorf("COMMAND DOCS replied %.100s", docs.Format())
	}
	sort.Slice(g, func(i, j int) bool { return g[i].Name < g[j].Name })
	return g, nil
}

func appendCommands(g Grammar, docs client.Value) Grammar {
	for i := 0; i+1 < len(docs.Elems); i += 2 {
		doc := docs.Elems[i+1]
		if subs := field(doc, "subcommands"); len(subs.Elems) > 0 {
			g = appendCommands(g, subs)
			continue
		}
		name := strings.ReplaceAll(string(docs.Elems[i].Text), "|", " ")
		g = append(g, Command{name, strings.Fields(strings.ToUpper(name)), string(field(doc, "group").Text),
			readArgs(field(doc, "arguments"))})
	}
	return g
}

// field looks up name in a RESP2 or RESP3 map. It returns the zero value if name is missing.
func field(m client.Value, name string) client.Value {
	for i := 0; i+1 < len(m.Elems); i += 2 {
		if string(m.Elems[i].Text) == name {
			return m.Elems[i+1]
		}
	}
	return client.Value{}
}

func readArgs(list client.Value) []Arg {
	var out []Arg
	for _, v := range list.Elems {
		flags := field(v, "flags")
		hasFlag := func(flag string) bool {
			return slices.ContainsFunc(flags.Elems, func(f client.Value) bool { return string(f.Text) == flag })
		}
		out = append(out, Arg{
			Name:          string(field(v, "name").Text),
			Type:          string(field(v, "type").Text),
			Token:         string(field(v, "token").Text),
			Optional:      hasFlag("optional"),
			Multiple:      hasFlag("multiple"),
			MultipleToken: hasFlag("multiple_token"),
			Args:          readArgs(field(v, "arguments")),
		})
	}
	return out
}
