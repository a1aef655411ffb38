package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// startWithOffset starts an isolated node whose wall clock differs from the machine's by offset.
func startWithOffset(t *testing.T, offset time.Duration) (*clock.Simulated, *servertest.Client) {
	sim := clock.NewSimulated("boot")
	sim.SetOffset(offset)
	return sim, servertest.Dial(t, servertest.Start(t, func(cfg *server.Config) { cfg.Clock = sim.Clock() }))
}

// TestNodesReportTheirOwnTime verifies that nodes in one process each show clients the time of their own clock.
func TestNodesReportTheirOwnTime(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	for _, offset := range []time.Duration{year, -year} {
		sim, c := startWithOffset(t, offset)
		for _, command := range []struct {
			line string
			unit time.Duration
		}{
			{"TIME", time.Second},
			{`EVAL return(redis.call('TIME')[1]) 0`, time.Second},
			{"XADD stream * field value", time.Millisecond},
		} {
			before := sim.Clock().Now().Truncate(command.unit)
			text := c.Do(command.line)
			after := sim.Clock().Now()
			numbers := strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
			var got time.Time
			for _, number := range numbers { // The timestamp is the largest number in the reply.
				n, _ := strconv.ParseInt(number, 10, 64)
				if at := time.Unix(0, n*int64(command.unit)); at.After(got) {
					got = at
				}
			}
			if got.Before(before) || got.After(after) {
				t.Errorf("offset %v: %s returned %q, want %v to %v", offset, command.line, text, before, after)
			}
		}
	}
}

// TestKeysExpireByTheNodesClock verifies that both commands and background expiry follow the node's clock.
func TestKeysExpireByTheNodesClock(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	sim, c := startWithOffset(t, -10*day)
	yesterday := strconv.FormatInt(time.Now().Add(-day).Unix(), 10)
	c.Expect("SET absolute v EXAT "+yesterday, "+OK")
	c.Expect("SET relative v EX 86400", "+OK")
	c.Expect("EXISTS absolute relative", ":2")

	sim.Jump(2 * day)
	c.Expect("EXISTS relative", ":0")
	c.Expect("EXISTS absolute", ":1")

	sim.SetOffset(0)
	eventually(t, "background expiry to remove the other key", func() bool { return c.Info("expired_keys") == "2" })
}

// spin is Lua code that keeps a script busy for 0.3 seconds.
const spin = " local start = os.clock() while os.clock() - start < 0.3 do end "

// TestSlowScriptHasOneTime verifies that a script sees all or none of the keys that have the same expiry, although they
// expire before it reaches most of their shards.
func TestSlowScriptHasOneTime(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("MSETEX 5 a 1 b 1 c 1 d 1 e 1 PX 200", ":1")
	c.SendArgs("EVAL", "local a = redis.call('EXISTS', 'a')"+spin+"return a + redis.call('EXISTS', 'b', 'c', 'd', 'e')",
		"0")
	if got := c.Read(); got != ":0" && got != ":5" {
		t.Errorf("the script found %s keys, want all five or none", got)
	}
}

// TestTimeFollowsVisibleWrites verifies that a script's TIME is not earlier than the time that another script stores,
// while the first one waits for its lock.
func TestTimeFollowsVisibleWrites(t *testing.T) {
	t.Parallel()
	const readTime = " local t = redis.call('TIME') t = t[1] * 1000000 + t[2] "
	node := servertest.Start(t)
	writer, reader := servertest.Dial(t, node), servertest.Dial(t, node)
	writer.SendArgs("EVAL", "redis.call('SET', KEYS[1], 0)"+spin+readTime+
		"redis.call('SET', KEYS[1], string.format('%.0f', t))", "1", "last")
	time.Sleep(100 * time.Millisecond)
	reader.SendArgs("EVAL", readTime+"return t - (redis.call('GET', 'last') or 0)", "0")
	if got := reader.Read(); !strings.HasPrefix(got, ":") || strings.HasPrefix(got, ":-") {
		t.Errorf("TIME minus the stored time is %s microseconds, want at least 0", got)
	}
	writer.Read()
}
