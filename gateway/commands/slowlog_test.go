package commands_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

// slowEntry returns a pattern that matches a SLOWLOG GET entry with the given arguments.
func slowEntry(args string) string {
	return `\[:\d+ :\d{10} :\d+ \[` + args + `\] "127.0.0.1:\d+" "me"\]`
}

func TestSlowlogShowsArgs(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("CLIENT SETNAME me", "+OK")
	c.Expect("CONFIG SET slowlog-log-slower-than 0", "+OK")
	c.Expect("SLOWLOG RESET", "+OK")
	c.Do("CONFIG SET requirepass ''")
	c.Match("SLOWLOG GET 1", "^"+`\[`+slowEntry(`"CONFIG" "SET" "requirepass" "\(redacted\)"`)+`\]$`)
	c.Do("HELLO 2 AUTH default secret")
	c.Match("SLOWLOG GET 1", slowEntry(`"HELLO" "2" "AUTH" "\(redacted\)" "\(redacted\)"`))
	c.Do("ACL GETUSER name")
	c.Match("SLOWLOG GET 1", slowEntry(`"ACL" "GETUSER" "\(redacted\)"`))
	c.Do("ACL DELUSER a b")
	c.Match("SLOWLOG GET 1", slowEntry(`"ACL" "DELUSER" "\(redacted\)" "\(redacted\)"`))
	c.Do("RPUSH l" + strings.Repeat(" x", 40))
	c.Match("SLOWLOG GET 1", slowEntry(`"RPUSH" "l"( "x"){29} "... \(11 more arguments\)"`))
	c.Do("SET k " + strings.Repeat("y", 100000))
	c.Match("SLOWLOG GET 1", slowEntry(`"SET" "k" "y{128}... \(99872 more bytes\)"`))
	for _, line := range []string{"MULTI", "SET a 1", "SET b 2", "EXEC"} {
		c.Do(line)
	}
	c.Match("SLOWLOG GET 1", slowEntry(`"EXEC" "SET a 1" "SET b 2"`))
	for _, line := range []string{"WATCH a", "MULTI", "SET a 1", "EXEC"} {
		c.Do(line)
	}
	c.Match("SLOWLOG GET 1", slowEntry(`"SET" "a" "1"`))
}

// A blocking command is logged when it completes, and its duration excludes the time spent blocked.
func TestSlowlogExcludesBlockedTime(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("CLIENT SETNAME me", "+OK")
	c.Expect("CONFIG SET slowlog-log-slower-than 0", "+OK")
	c.Expect("SLOWLOG RESET", "+OK")
	c.Expect("BLPOP l 0.3", "nil")
	c.Match("SLOWLOG GET 1", `:\d{10} :\d{1,5} \["BLPOP" "l" "0.3"\]`)
}

// LATENCY HISTOGRAM measures each call from its start until its reply, excluding the time spent blocked.
func TestLatencyHistogram(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("CONFIG RESETSTAT", "+OK")
	c.Match("LATENCY HISTOGRAM", `^\["config\|resetstat" \["calls" :1 "histogram_usec" \[:\d+ :1\]\]\]$`)
	c.Expect("SET k v", "+OK")
	c.Do("CLIENT ID")
	c.Do("CLIENT GETNAME")
	c.Expect("BLPOP l 0.6", "nil")
	c.Match("LATENCY HISTOGRAM nothing client|id SET", `^\["client\|id" \["calls" :1 "histogram_usec" \[:\d+ :1\]\] `+
		`"set" \["calls" :1 "histogram_usec" \[:\d+ :1\]\]\]$`)
	c.Match("LATENCY HISTOGRAM set SET set", `^\["set" \["calls" :1 "histogram_usec" \[:\d+ :1\]\]\]$`)
	c.Match("LATENCY HISTOGRAM client", `^\["client\|getname" .* "client\|id" .*\]$`)
	c.Match("LATENCY HISTOGRAM blpop", `^\["blpop" \["calls" :1 "histogram_usec" \[:\d{1,5} :1\]\]\]$`)
	c.Match("INFO latencystats",
		`latency_percentiles_usec_blpop:p50=\d{1,5}\.\d{3},p99=\d{1,5}\.\d{3},p99\.9=\d{1,5}\.\d{3}\\r`)
	c.Expect("CONFIG SET latency-tracking no latency-tracking-info-percentiles 12.50", "+OK")
	c.Expect("INFO latencystats", `"# Latencystats\r\n"`)
	c.Expect("CONFIG GET latency-tracking-info-percentiles", `["latency-tracking-info-percentiles" "12.5"]`)
}
