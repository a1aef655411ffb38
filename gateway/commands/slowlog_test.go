package commands_test

import (
	"strings"
	"testing"
)

// slowEntry returns a pattern that matches a SLOWLOG GET entry with the given arguments.
func slowEntry(args string) string {
	return `\[:\d+ :\d{10} :\d+ \[` + args + `\] "127.0.0.1:\d+" "me"\]`
}

func TestSlowlogShowsArgs(t *testing.T) {
	g := startNode(t)
	c := dial(t, g)
	c.expect("CLIENT SETNAME me", "+OK")
	c.expect("CONFIG SET slowlog-log-slower-than 0", "+OK")
	c.expect("SLOWLOG RESET", "+OK")
	c.do("CONFIG SET requirepass ''")
	c.match("SLOWLOG GET 1", "^"+`\[`+slowEntry(`"CONFIG" "SET" "requirepass" "\(redacted\)"`)+`\]$`)
	c.do("HELLO 2 AUTH default secret")
	c.match("SLOWLOG GET 1", slowEntry(`"HELLO" "2" "AUTH" "\(redacted\)" "\(redacted\)"`))
	c.do("RPUSH l" + strings.Repeat(" x", 40))
	c.match("SLOWLOG GET 1", slowEntry(`"RPUSH" "l"( "x"){29} "... \(11 more arguments\)"`))
	c.do("SET k " + strings.Repeat("y", 100000))
	c.match("SLOWLOG GET 1", slowEntry(`"SET" "k" "y{128}... \(99872 more bytes\)"`))
	for _, line := range []string{"MULTI", "SET a 1", "SET b 2", "EXEC"} {
		c.do(line)
	}
	c.match("SLOWLOG GET 1", slowEntry(`"EXEC" "SET a 1" "SET b 2"`))
	for _, line := range []string{"WATCH a", "MULTI", "SET a 1", "EXEC"} {
		c.do(line)
	}
	c.match("SLOWLOG GET 1", slowEntry(`"SET" "a" "1"`))
}

// A blocking command is logged when it completes, and its duration excludes the time spent blocked.
func TestSlowlogExcludesBlockedTime(t *testing.T) {
	g := startNode(t)
	c := dial(t, g)
	c.expect("CLIENT SETNAME me", "+OK")
	c.expect("CONFIG SET slowlog-log-slower-than 0", "+OK")
	c.expect("SLOWLOG RESET", "+OK")
	c.expect("BLPOP l 0.3", "nil")
	c.match("SLOWLOG GET 1", `:\d{10} :\d{1,5} \["BLPOP" "l" "0.3"\]`)
}

// LATENCY HISTOGRAM measures each call from its start until its reply, excluding the time spent blocked.
func TestLatencyHistogram(t *testing.T) {
	g := startNode(t)
	c := dial(t, g)
	c.expect("CONFIG RESETSTAT", "+OK")
	c.match("LATENCY HISTOGRAM", `^\["config\|resetstat" \["calls" :1 "histogram_usec" \[:\d+ :1\]\]\]$`)
	c.expect("SET k v", "+OK")
	c.do("CLIENT ID")
	c.do("CLIENT GETNAME")
	c.expect("BLPOP l 0.6", "nil")
	c.match("LATENCY HISTOGRAM nothing client|id SET", `^\["client\|id" \["calls" :1 "histogram_usec" \[:\d+ :1\]\] "set" \["calls" :1 "histogram_usec" \[:\d+ :1\]\]\]$`)
	c.match("LATENCY HISTOGRAM set SET set", `^\["set" \["calls" :1 "histogram_usec" \[:\d+ :1\]\]\]$`)
	c.match("LATENCY HISTOGRAM client", `^\["client\|getname" .* "client\|id" .*\]$`)
	c.match("LATENCY HISTOGRAM blpop", `^\["blpop" \["calls" :1 "histogram_usec" \[:\d{1,5} :1\]\]\]$`)
	c.match("INFO latencystats", `latency_percentiles_usec_blpop:p50=\d{1,5}\.\d{3},p99=\d{1,5}\.\d{3},p99\.9=\d{1,5}\.\d{3}\\r`)
	c.expect("CONFIG SET latency-tracking no latency-tracking-info-percentiles 12.50", "+OK")
	c.expect("INFO latencystats", `"# Latencystats\r\n"`)
	c.expect("CONFIG GET latency-tracking-info-percentiles", `["latency-tracking-info-percentiles" "12.5"]`)
}
