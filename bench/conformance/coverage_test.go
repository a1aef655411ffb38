package conformance

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/client"
)

// uncovered are the listed commands that no case can send, with the reason.
var uncoveredCommands = map[string]string{
	"sentinel":                "a redis-server does not have it; its test is bench/robustness/sentinel_test.go",
	"shutdown":                "it ends the server; its tests are beside its handler",
	"client|no-touch":         "of Redis 7.2; its test is gateway/no_touch_test.go",
	"waitaof":                 "of Redis 7.2; its tests are in bench/robustness",
	"client|setinfo":          "of Redis 7.2; its tests are beside its handler",
	"hotkeys|get":             "of Redis 8.6; tested with a real client in bench/robustness",
	"hotkeys|help":            "of Redis 8.6; tested with a real client in bench/robustness",
	"hotkeys|reset":           "of Redis 8.6; tested with a real client in bench/robustness",
	"hotkeys|start":           "of Redis 8.6; tested with a real client in bench/robustness",
	"hotkeys|stop":            "of Redis 8.6; tested with a real client in bench/robustness",
	"troupe|acknowledge-loss": "Troupe's own; tested in gateway",
	"troupe|drain":            "Troupe's own; its tests are beside its handler",
	"troupe|stats":            "Troupe's own; its tests are beside its handler",
	"troupe|remove":           "Troupe's own; its tests are beside its handler",
	"troupe|help":             "Troupe's own; its tests are beside its handler",
	"troupe|import":           "Troupe's own; its tests are in bench/robustness",
	"troupe|move":             "Troupe's own; its tests are beside its handler",
	"troupe|rebalance":        "Troupe's own; its tests are beside its handler",
	"troupe|recover":          "Troupe's own; its tests are beside its handler",
	"troupe|status":           "Troupe's own; its tests are beside its handler",
}

// TestEveryCommandHasACase holds the target to its own list: whatever it lists, subcommands too, some case must send.
func TestEveryCommandHasACase(t *testing.T) {
	if *rewrite {
		t.Skip("recording")
	}
	specs := fetchCommandSpecs(t, <-configurations[0].targets(t, 1))
	covered := coveredCommands(loadCases(t))
	for name, spec := range specs {
		if len(spec.subcommands) == 0 && !covered[name] && uncoveredCommands[name] == "" {
			t.Errorf("%s has no differential case", name)
		}
	}
}

// coveredCommands names the commands that cases send, as "get" and, for what may be a container, also "config|get".
func coveredCommands(files []*File) map[string]bool {
	covered := map[string]bool{}
	for _, f := range files {
		for _, c := range f.Cases {
			for _, st := range c.Steps {
				if st.Op != OpCommand && st.Op != OpSend && st.Op != OpAsync {
					continue
				}
				name := strings.ToLower(st.Args[0].text)
				covered[name] = true
				if len(st.Args) > 1 {
					covered[name+"|"+strings.ToLower(st.Args[1].text)] = true
				}
			}
		}
	}
	return covered
}

// unsaid are the documented words of commands that no case says, with the reason.
var uncoveredOptions = map[string]string{
	"script debug yes":  "the next EVAL begins a session of the debugger: apps.TestDebugger",
	"script debug sync": "the next EVAL begins a session of the debugger: apps.TestDebugger",
}

// TestEveryOptionHasACase: of each option and choice that COMMAND DOCS has there is a case that says it.
func TestEveryOptionHasACase(t *testing.T) {
	if *rewrite {
		t.Skip("recording")
	}
	grammar, err := sequences.ReadGrammar(<-configurations[0].targets(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	covered := coveredOptions(loadCases(t))
	for i := range grammar {
		c := &grammar[i]
		if uncoveredCommands[strings.ReplaceAll(c.Name, " ", "|")] != "" {
			continue
		}
		for _, token := range optionTokens(c.Args) {
			name := c.Name + " " + strings.ToLower(token)
			if !covered[name] && uncoveredOptions[name] == "" {
				t.Errorf("no differential case says %s %s", strings.Join(c.Tokens, " "), token)
			}
		}
	}
}

// tokens are all words that arguments may begin with.
func optionTokens(args []sequences.Arg) (all []string) {
	for i := range args {
		if a := &args[i]; a.Token != "" {
			all = append(all, a.Token)
		}
		all = append(all, optionTokens(args[i].Args)...)
	}
	return slices.Compact(all)
}

// saidWords has "set nx", or "xgroup create mkstream", for each word that a case says behind a command.
func coveredOptions(files []*File) map[string]bool {
	covered := map[string]bool{}
	for _, f := range files {
		for _, c := range f.Cases {
			for _, st := range c.Steps {
				for i, word := range st.Args {
					if name := strings.ToLower(st.Args[0].text); i > 0 {
						covered[name+" "+strings.ToLower(word.text)] = true
						covered[name+" "+strings.ToLower(st.Args[1].text)+" "+strings.ToLower(word.text)] = true
					}
				}
			}
		}
	}
	return covered
}

// TestArgumentsEqualLiveRedis: clients and shells that read COMMAND DOCS find the same arguments.
func TestArgumentsEqualLiveRedis(t *testing.T) {
	if *rewrite {
		t.Skip("recording")
	}
	want, err := sequences.ReadGrammar(target.StartRedis(t).Addr)
	if err != nil {
		t.Fatal(err)
	}
	got, err := sequences.ReadGrammar(<-configurations[0].targets(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	for i := range got {
		at := slices.IndexFunc(want, func(c sequences.Command) bool { return c.Name == got[i].Name })
		if at >= 0 && !reflect.DeepEqual(got[i], want[at]) {
			t.Errorf("COMMAND DOCS %s\n got: %+v\nwant: %+v", got[i].Name, got[i], want[at])
		}
	}
}

// TestKeysEqualLiveRedis: COMMAND GETKEYSANDFLAGS finds the same keys in random commands, and says the same of them.
func TestKeysEqualLiveRedis(t *testing.T) {
	if *rewrite {
		t.Skip("recording")
	}
	redis := target.StartRedis(t).Addr
	grammar, err := sequences.ReadGrammar(redis)
	if err != nil {
		t.Fatal(err)
	}
	var servers [2]*client.Conn
	for i, addr := range []string{redis, <-configurations[0].targets(t, 1)} {
		c, err := client.Dial(addr, replyTimeout)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		servers[i] = c
	}
	const seeds, commands = 20, 200
	for seed := range uint64(seeds) {
		for _, call := range sequences.Generate(grammar, []string{"payload"}, seed, commands, 1).Calls {
			if len(call.Args) == 0 {
				continue
			}
			var replies [2]string
			for i, c := range servers {
				v, err := c.Do(replyTimeout, append([]string{"COMMAND", "GETKEYSANDFLAGS"}, call.Args...)...)
				if err != nil {
					t.Fatal(err)
				}
				replies[i] = v.Format()
			}
			if replies[0] != replies[1] {
				t.Errorf("%q: got %s, want %s", call.Args, replies[1], replies[0])
			}
		}
	}
}
