package badinput

import (
	"bytes"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// boundaryNumbers are substituted for numeric arguments. None of these values should make a command use much memory or
// time.
var boundaryNumbers = []string{
	"-1", "0", "-0", "+1", "01", "1.5", "1e3", "0x10", " 1", "1 ", "", "-",
	"9223372036854775807", "-9223372036854775808", "9223372036854775808", "-9223372036854775809",
	"9223372036854775", "4611686018427387904", "18446744073709551615", "18446744073709551616", "4294967296",
	"nan", "-nan", "inf", "-inf", "+inf", "infinity", "1e400", "-1e400", "1e-400", "1.7976931348623157e308", "5e-324",
	strings.Repeat("9", 400), "-" + strings.Repeat("9", 400), "0." + strings.Repeat("0", 400) + "1", "1\x00", "\xff",
}

// skippedCommands are not tested, because they close the connection, stop the node, change how it handles later
// requests, or block by design.
var skippedCommands = map[string]bool{
	"shutdown": true, "quit": true, "debug": true, "monitor": true, "auth": true, "multi": true, "hello": true,
	"reset": true, "troupe|stop": true,
	"client|reply": true, "client|kill": true, "client|pause": true, "config|set": true, "script|kill": true,
	"subscribe": true, "psubscribe": true, "ssubscribe": true, "wait": true, "sync": true, "psync": true,
}

// TestNumericArgumentBounds sends values at and beyond the limits for every numeric argument of every command. It gets
// the arguments from the node's COMMAND DOCS.
func TestNumericArgumentBounds(t *testing.T) {
	slowtest.Nightly(t)
	n := startNode(t)
	commands := parseCommandDocs(n.do(t, "COMMAND", "DOCS"))
	if len(commands) < 100 {
		t.Fatalf("COMMAND DOCS lists only %d commands", len(commands))
	}
	tried := 0
	for _, c := range commands {
		if skippedCommands[c.name] {
			continue
		}
		requests := c.requests()
		tried += len(requests)
		t.Run(c.name, func(t *testing.T) {
			n.sendRequests(t, &c, requests)
			n.checkHealthy(t)
		})
	}
	t.Logf("sent %d requests for %d commands", tried, len(commands))
}

// sendRequests sends the requests, recreating the key before each one.
func (n *node) sendRequests(t *testing.T, c *documentedCommand, requests [][]byte) {
	t.Helper()
	var all bytes.Buffer
	for _, r := range requests {
		for _, setup := range c.setupCommands() {
			all.Write(client.Command(setup...))
		}
		all.Write(r)
		if c.mayBlock() {
			// A request may block forever, so send each on its own connection and then disconnect.
			a := n.newAttacker(t)
			a.send(all.Bytes())
			a.CloseWrite()
			a.drain("")
			a.Close()
			all.Reset()
		}
	}
	all.Write(client.Command([]byte("ECHO"), []byte("the-end")))
	a := n.newAttacker(t)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		a.send(all.Bytes())
	}()
	a.drain("the-end")
	<-sent
	a.Close()
}

// documentedCommand is one entry of COMMAND DOCS.
type documentedCommand struct {
	name, group string
	args        []argument
}

type argument struct {
	kind, token        string
	optional, multiple bool
	args               []argument
}

// fields converts a reply of name-value pairs to a map.
func fields(v client.Value) map[string]client.Value {
	m := map[string]client.Value{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		m[string(v.Elems[i].Text)] = v.Elems[i+1]
	}
	return m
}

func parseCommandDocs(docs client.Value) (list []documentedCommand) {
	for i := 0; i+1 < len(docs.Elems); i += 2 {
		f := fields(docs.Elems[i+1])
		if subs := f["subcommands"]; len(subs.Elems) > 0 {
			list = append(list, parseCommandDocs(subs)...)
			continue
		}
		list = append(list, documentedCommand{
			name: string(docs.Elems[i].Text), group: string(f["group"].Text), args: parseArguments(f["arguments"]),
		})
	}
	return list
}

func parseArguments(v client.Value) (list []argument) {
	for _, e := range v.Elems {
		f := fields(e)
		a := argument{
			kind: string(f["type"].Text), token: string(f["token"].Text), args: parseArguments(f["arguments"]),
		}
		for _, flag := range f["flags"].Elems {
			a.optional = a.optional || string(flag.Text) == "optional"
			a.multiple = a.multiple || string(flag.Text) == "multiple"
		}
		list = append(list, a)
	}
	return list
}

// mayBlock reports whether the command can block its client.
func (c *documentedCommand) mayBlock() bool {
	return strings.HasPrefix(c.name, "b") && c.group != "bitmap" || strings.HasPrefix(c.name, "xread")
}

// setupCommands returns the commands that recreate key "k" with the type that the command's group expects.
func (c *documentedCommand) setupCommands() [][][]byte {
	create := map[string]string{
		"string": "SET k 10", "bitmap": "SET k 10", "generic": "SET k 10", "list": "RPUSH k 1 2 3",
		"set":  "SADD k 1 2 3",
		"hash": "HSET k f 1 g 2", "sorted-set": "ZADD k 1 a 2 b", "stream": "XADD k 1 f v",
		"array": "ARMSET k 0 1 1 2 18446744073709551614 3", "module": "VADD k VALUES 1 1 a",
	}[c.group]
	if create == "" {
		return nil
	}
	var list [][][]byte
	for _, command := range []string{"DEL k", create} {
		list = append(list, bytes.Fields([]byte(command)))
	}
	return list
}

// requests returns the encoded requests for every form of the command. Each numeric argument is set to each of
// boundaryNumbers in turn. A form is one valid argument list; see forms.
func (c *documentedCommand) requests() (list [][]byte) {
	for _, form := range forms(c.args) {
		args := append(strings.Split(c.name, "|"), form...)
		numeric := false
		for at, word := range args {
			if word != numberPlaceholder {
				continue
			}
			numeric = true
			for _, value := range boundaryNumbers {
				list = append(list, encode(args, at, value))
			}
		}
		if !numeric {
			list = append(list, encode(args, -1, ""))
		}
	}
	return list
}

// numberPlaceholder marks the position of a numeric argument in a form.
const numberPlaceholder = "\x00number"

// encode encodes a form as a request. The argument at index at is set to value, and all other numeric arguments are set
// to 1.
func encode(form []string, at int, value string) []byte {
	args := make([][]byte, len(form))
	for i, word := range form {
		switch {
		case i == at:
			word = value
		case word == numberPlaceholder:
			word = "1"
		}
		args[i] = []byte(word)
	}
	return client.Command(args...)
}

// maxForms limits the number of forms per command, because combinations of three or more options add little coverage.
const maxForms = 40

// forms returns the argument lists to test: without options, with each option alone, with each alternative, and with
// all options.
func forms(args []argument) [][]string {
	all := [][]string{nil}
	for _, a := range args {
		var next [][]string
		for i, prefix := range all {
			for j, suffix := range a.forms() {
				// Extend every form with the first variant, and the first and last forms with every variant.
				if i == 0 || j == 0 || i == len(all)-1 {
					next = append(next, append(prefix[:len(prefix):len(prefix)], suffix...))
				}
			}
		}
		all = next[:min(len(next), maxForms)]
	}
	return all
}

func (a *argument) forms() (list [][]string) {
	if a.optional {
		list = append(list, nil)
	}
	for _, form := range a.values() {
		if a.token != "" && a.kind != "pure-token" {
			form = append([]string{a.token}, form...)
		}
		list = append(list, form)
	}
	if a.multiple {
		last := list[len(list)-1]
		list = append(list, append(last[:len(last):len(last)], last...))
	}
	return list
}

func (a *argument) values() (list [][]string) {
	switch a.kind {
	case "integer", "double", "unix-time":
		return [][]string{{numberPlaceholder}}
	case "key":
		return [][]string{{"k"}}
	case "pattern":
		return [][]string{{"*"}}
	case "pure-token":
		return [][]string{{a.token}}
	case "block":
		return forms(a.args)
	case "oneof":
		for _, alternative := range a.args {
			list = append(list, alternative.forms()...)
		}
		return list
	}
	// String arguments are often parsed as numbers too, such as increments, range bounds and CLIENT fields.
	return [][]string{{numberPlaceholder}, {"text"}}
}
