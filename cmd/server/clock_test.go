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

// startWithOffset starts a standalone node whose wall clock differs from the machine's by offset.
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
