package server_test

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// expensiveCommands has, for each data type, a command that builds a value and commands that are too slow for an event
// loop on that value. Each of them runs eight times. K stands for the key. The words after "xN" are repeated N times,
// with a counter in place of #, and a leading "xN" repeats the whole command.
var expensiveCommands = map[string][]string{
	"string": {"SETRANGE K 40000000 x", "BITCOUNT K", "BITPOS K 1"},
	"list":   {"RPUSH K x600000 1", "LPOP K 66000", "LRANGE K 0 -1", "LPOS K none", "LREM K 0 none"},
	"set":    {"SADD K x70000 m#", "SMEMBERS K", "SRANDMEMBER K 22000", "SSCAN K 0 COUNT 70000 MATCH x", "SPOP K 8200"},
	"zset":   {"ZADD K x70000 # m#", "ZRANDMEMBER K -5000", "ZSCAN K 0 COUNT 70000 MATCH x", "ZPOPMIN K 8200"},
	"hash":   {"HSET K x70000 f# v", "HVALS K", "HRANDFIELD K 22000", "HSCAN K 0 COUNT 70000 MATCH x"},
	"stream": {"x17000 XADD K * f v", "XRANGE K - +", "XREVRANGE K + -"},
	"array":  {"ARSET K 0 x70000 #", "AROP K 0 70000 SUM", "ARGREP K - + MATCH none"},
	"ReJSON-RL": {
		"JSON.SET K $ " + strings.Repeat("[", 40) + strings.Repeat("]", 40), "JSON.GET K $..*..*..*..x",
		"JSON.DEL K $..*..*..*..x", "JSON.GET K x300 $" + strings.Repeat(".a", 500) + "#",
	},
	"vectorset": {
		"x4 VADD K VALUES 2 1 # e#", "VRANDMEMBER K -70000",
		"VSIM K ELE e0 x70 FILTER " + strings.Repeat("!", 1000) + "1",
	},
	"MBbloom--": {"BF.RESERVE K 0.000000001 10000", "BF.MADD K x3000 #", "BF.MEXISTS K x3000 #"},
	"MBbloomCF": {"CF.RESERVE K 10000 MAXITERATIONS 1000", "CF.INSERTNX K ITEMS x100 #"},
	"CMSk-TYPE": {"CMS.INITBYDIM K 10 1000", "CMS.INCRBY K x100 # 1", "CMS.QUERY K x100 #"},
	"TopK-TYPE": {"TOPK.RESERVE K 10 10 1000 0.9", "TOPK.ADD K x100 #", "TOPK.COUNT K x100 #"},
	"TDIS-TYPE": {"TDIGEST.CREATE K COMPRESSION 1000", "TDIGEST.ADD K x16000 #"},
	"trietype0": {"x40000 FT.SUGADD K s# 1", "FT.SUGGET K s MAX 40000", "FT.SUGGET K x FUZZY MAX 40000"},
	"TSDB-TYPE": {
		"x27000 TS.ADD K # nan CHUNK_SIZE 48 UNCOMPRESSED", "~TSINFO K 1 DEBUG",
		rangeStep("0 0 AGGREGATION twa 1 EMPTY", 0), rangeStep("0 0 AGGREGATION twa 1", timeseries.Reverse),
		"~TSLOOKUP x100 a=(" + strings.Repeat("value-#,", 90) + "b)",
	},
}

// rangeStep returns the first step of TS.RANGE or TS.REVRANGE, with its binary arguments in quotes.
func rangeStep(args string, flags timeseries.RangeFlags) string {
	query, _ := timeseries.ParseRange("ts.range", bytes.Fields([]byte(args)))
	return fmt.Sprintf(`~TSRANGE K %+q "" ""`, query.AppendRequest(nil, flags, 1))
}

// expandCommands returns the commands that a line of expensiveCommands stands for.
func expandCommands(line, key string) (commands [][]string) {
	words := strings.Fields(strings.Replace(line+" ", " K ", " "+key+" ", 1))
	for at, word := range words {
		n, err := strconv.Atoi(word[1:])
		if word[0] != 'x' || err != nil {
			continue
		}
		repeated := strings.Join(words[at+1:], " ")
		for i := range n {
			commands = append(commands, strings.Fields(strings.ReplaceAll(repeated, "#", strconv.Itoa(i))))
		}
		if at == 0 {
			return commands
		}
		return [][]string{slices.Concat(words[:at], slices.Concat(commands...))}
	}
	return [][]string{words}
}

// callForms has the ways to send commands on one key.
var callForms = map[string]func(key string, commands [][]string) [][]string{
	"alone": func(_ string, commands [][]string) [][]string { return commands },
	"pipeline": func(key string, commands [][]string) [][]string {
		return slices.Concat([][]string{{"EXISTS", key, "elsewhere"}}, commands, [][]string{{"TYPE", key}})
	},
	"MULTI": func(key string, commands [][]string) [][]string {
		return slices.Concat([][]string{{"MULTI"}, {"TYPE", key}}, commands, [][]string{{"EXEC"}})
	},
	"script": func(key string, commands [][]string) [][]string {
		const script = "for i = 1, ARGV[1] do local reply = redis.call(unpack(ARGV, 2)) end"
		return [][]string{append([]string{"EVAL", script, "1", key, strconv.Itoa(len(commands))}, commands[0]...)}
	},
}

// budgetCluster is two nodes with one event loop each. It has the command "OBSERVE key line", which runs the
// command in line, calls observe unless that command was abandoned, and replies with OK or the command's error.
type budgetCluster struct {
	nodes         []*server.Node
	bystanders    []*servertest.Client
	key, otherKey string // in two shards of the first node
}

func startBudgetCluster(t *testing.T, observe func()) *budgetCluster {
	handlers := map[string]engine.Handler{}
	for _, c := range shard.Commands() {
		handlers[strings.ToUpper(c.Spec.Name)] = c.Run
	}
	spec := &command.Spec{
		Name: "observe", Number: 2000, Group: command.GroupGeneric, Since: "1.0.0", Summary: "Runs a command",
		Complexity: "O(N)", Arity: 3, Flags: command.Write, Keys: command.Key1(command.RW), Route: command.RouteSingle,
	}
	run := func(c *engine.Ctx) {
		words, start := strings.Fields(string(c.Args[2])), len(c.Out.Buf)
		c.Args, c.Name = nil, strings.ToLower(words[0])
		for _, word := range words {
			if text, err := strconv.Unquote(word); err == nil {
				word = text
			}
			c.Args = append(c.Args, []byte(word))
		}
		handlers[words[0]](c)
		if c.Engine().Abandoned() {
			return
		}
		observe()
		if c.Out.Buf[start] != '-' {
			c.Out.Buf = c.Out.Buf[:start]
			c.Out.OK()
		}
	}
	b := &budgetCluster{key: keyOfShard(0, 4), otherKey: keyOfShard(2, 4)}
	b.nodes, _ = startStaticCluster(t, 2, 4, false, func(c *server.Config) {
		c.Loops, c.Test.ShardCommands = 1, []engine.Command{{Spec: spec, Run: run}}
	})
	for _, node := range b.nodes {
		b.bystanders = append(b.bystanders, servertest.Dial(t, node))
	}
	return b
}

func keyOfShard(index, shards int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("{", i, "}"); slot.ShardIn(topology.EvenSlots(shards), []byte(key)) == index {
			return key
		}
	}
}

// expectService checks that both nodes answer PING and serve another shard of the busy node.
func (b *budgetCluster) expectService(t *testing.T) {
	for _, c := range b.bystanders {
		c.T = t
		c.Expect("PING", "+PONG")
		c.Expect("SET "+b.otherKey+" 1", "+OK")
	}
}

// startCommands sends commands at once. The result waits for their replies, and checks that none is an error.
func startCommands(t *testing.T, node *server.Node, commands [][]string) (finish func()) {
	c, request := servertest.Dial(t, node), []byte(nil)
	for _, args := range commands {
		request = client.AppendCommand(request, args...)
	}
	go c.Conn.Write(request)
	return func() {
		for range commands {
			if got := c.Read(); got == "closed" || got[0] == '-' || strings.Contains(got, " -") {
				t.Fatalf("got %.200s", got)
			}
		}
	}
}

// eachForm runs a subtest for each way to send n observed commands, through the key's node and through the other one.
func (b *budgetCluster) eachForm(t *testing.T, line string, n int, test func(t *testing.T, finish func())) {
	args := []string{"OBSERVE", b.key, strings.Join(expandCommands(line, b.key)[0], " ")}
	for name, form := range callForms {
		for i, node := range b.nodes {
			if !t.Run(fmt.Sprint(strings.Fields(line)[0], "/", name, "/node", i+1), func(t *testing.T) {
				test(t, startCommands(t, node, form(b.key, slices.Repeat([][]string{args}, n))))
			}) {
				t.FailNow()
			}
		}
	}
}

// An expensive command is stopped just before it ends. The nodes can serve others meanwhile only if it has left the
// event loop.
func TestExpensiveCallsLeaveTheEventLoop(t *testing.T) {
	var armed atomic.Bool
	stopped, resume := make(chan struct{}), make(chan struct{})
	b := startBudgetCluster(t, func() {
		if armed.Swap(false) {
			stopped <- struct{}{}
			<-resume
		}
	})
	defer close(resume)
	for _, dataType := range types.All() {
		lines := expensiveCommands[dataType.Name]
		if len(lines) < 2 {
			t.Fatalf("expensiveCommands has nothing for the type %s", dataType.Name)
		}
		startCommands(t, b.nodes[0], append([][]string{{"DEL", b.key}}, expandCommands(lines[0], b.key)...))()
		for _, line := range lines[1:] {
			armed.Store(true)
			b.eachForm(t, line, 1, func(t *testing.T, finish func()) {
				<-stopped
				b.expectService(t)
				b.bystanders[0].Expect("MSET "+b.otherKey+" 1 "+keyOfShard(1, 4)+" 1", "+OK") // This needs a home.
				resume <- struct{}{}
				finish()
				armed.Store(true)
			})
		}
	}
}

// Commands that do not know their cost stay slow until others have been served, which must precede the last of them.
func TestLongCallsYield(t *testing.T) {
	const commands = 1000
	var slow atomic.Bool
	var ran atomic.Int64
	b := startBudgetCluster(t, func() {
		ran.Add(1)
		if slow.Load() {
			time.Sleep(10 * time.Millisecond)
		}
	})
	slow.Store(true)
	b.eachForm(t, "INCR K", commands, func(t *testing.T, finish func()) {
		for ran.Load() == 0 {
			time.Sleep(time.Millisecond)
		}
		b.expectService(t)
		b.bystanders[0].Expect("GET "+b.key+"neighbour", "nil")
		if n := ran.Load(); n >= commands {
			t.Errorf("others had to wait for %d commands", n)
		}
		slow.Store(false)
		finish()
		b.bystanders[0].Expect("GETDEL "+b.key, `"1000"`)
		ran.Store(0)
		slow.Store(true)
	})
}
